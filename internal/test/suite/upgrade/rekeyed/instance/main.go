// Command instance runs the job of package rekeyed.
package main

import (
	"github.com/weirstream/weir/internal/test/suite/upgrade/rekeyed"
	"github.com/weirstream/weir/stream"
)

func main() { stream.Main(rekeyed.Topology) }

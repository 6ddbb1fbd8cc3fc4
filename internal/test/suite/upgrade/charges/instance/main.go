// Command instance runs the charges job.
package main

import (
	"github.com/weirstream/weir/internal/test/suite/upgrade/charges"
	"github.com/weirstream/weir/stream"
)

func main() { stream.Main(charges.Topology) }

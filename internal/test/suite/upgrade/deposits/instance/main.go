// Command instance runs the deposits job.
package main

import (
	"github.com/weirstream/weir/internal/test/suite/upgrade/deposits"
	"github.com/weirstream/weir/stream"
)

func main() { stream.Main(deposits.Topology) }

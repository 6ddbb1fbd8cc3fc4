// Command instance runs the prices job.
package main

import (
	"github.com/weirstream/weir/internal/test/suite/upgrade/prices"
	"github.com/weirstream/weir/stream"
)

func main() { stream.Main(func() *stream.Topology { return prices.Topology("revenue") }) }

// Command instance runs the balances job.
package main

import (
	"github.com/weirstream/weir/internal/test/suite/upgrade/balances"
	"github.com/weirstream/weir/stream"
)

func main() { stream.Main(func() *stream.Topology { return balances.Topology() }) }

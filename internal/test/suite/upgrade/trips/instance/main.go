// Command instance runs the trips job, and holds the Call of the saga with the key "calling".
package main

import (
	"github.com/weirstream/weir/internal/test/suite/upgrade/trips"
	"github.com/weirstream/weir/stream"
)

func main() { stream.Main(func() *stream.Topology { return trips.Topology("calling") }) }

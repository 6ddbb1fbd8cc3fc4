// Command instance runs the credits job.
package main

import (
	"github.com/weirstream/weir/internal/test/suite/upgrade/credits"
	"github.com/weirstream/weir/stream"
)

func main() { stream.Main(credits.Topology) }

// Command instance runs the parcels job.
package main

import (
	"github.com/weirstream/weir/internal/test/suite/upgrade/parcels"
	"github.com/weirstream/weir/stream"
)

func main() { stream.Main(parcels.Topology) }

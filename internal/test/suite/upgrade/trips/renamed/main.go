// Command renamed runs the trips job with a renamed saga.
package main

import (
	"github.com/weirstream/weir/internal/test/suite/upgrade/trips"
	"github.com/weirstream/weir/stream"
)

func main() { stream.Main(trips.Renamed) }

// Command fraudrules runs the fraud detection job with changeable rules against Kafka.
package main

import (
	"github.com/weirstream/weir/examples/fraudrules"
	"github.com/weirstream/weir/stream"
)

func main() { stream.Main(fraudrules.Topology) }

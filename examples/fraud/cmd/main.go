// Command fraud runs the card fraud detection job against Kafka.
package main

import (
	"github.com/weirstream/weir/examples/fraud"
	"github.com/weirstream/weir/stream"
)

func main() { stream.Main(fraud.Topology) }

// Command instance runs the flights job under names of its own, so that it can share a broker.
package main

import (
	"flag"

	"github.com/weirstream/weir/examples/flights"
	"github.com/weirstream/weir/stream"
)

func main() {
	job := flights.Default
	flag.StringVar(&job.Prefix, "prefix", "", "prefix of the topics and of the application's name")
	stream.Main(func() *stream.Topology {
		job.Name = job.Prefix + "app"
		return job.Topology()
	})
}

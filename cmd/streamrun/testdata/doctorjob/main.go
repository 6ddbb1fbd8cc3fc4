// Command doctorjob is a job with a join, or with a source pattern, for the tests of streamrun doctor.
package main

import (
	"flag"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

var pattern = flag.String("pattern", "", "read the topics that match this pattern instead of joining")

func topic(name string) stream.Topic[string, string] {
	return stream.NewTopic(name, serde.String, serde.String)
}

func topology() *stream.Topology {
	top := stream.New("shop")
	if *pattern != "" {
		top.StreamPattern(stream.NewTopicPattern(*pattern, serde.String, serde.String)).To(topic("joined"))
		return top
	}
	top.Stream(topic("orders")).
		JoinTable(top.Table(topic("customers")), func(order, customer string) string { return order + customer }).
		To(topic("joined"))
	return top
}

func main() { stream.Main(topology) }

// Command payouts runs a job without internal topics, which had no inventory in 610407de.
package main

import (
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

func main() {
	stream.Main(func() *stream.Topology {
		top := stream.New("roll-payouts")
		top.Stream(numbers("roll-payouts.in"), stream.OnError(stream.DeadLetter("roll-payouts.failed"))).To(numbers("roll-payouts.out"))
		return top
	})
}

func numbers(topic string) stream.Topic[string, int64] {
	return stream.NewTopic(topic, serde.String, serde.JSON[int64]())
}

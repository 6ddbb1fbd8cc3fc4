// Command wordcount is the program in docs/getting-started.md. Its tests hold the examples of the README and the guides.
package main

import (
	"strings"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

var (
	lines  = stream.NewTopic("lines", serde.String, serde.String)
	counts = stream.NewTopic("counts", serde.String, serde.Int64)
)

func topology() *stream.Topology {
	top := stream.New("wordcount")
	top.Stream(lines).
		FlatMap(strings.FieldsSeq).
		Map(strings.ToLower).
		GroupBy("by-word", stream.Identity). // through a repartition topic
		Count("counts").                     // in a state store with a changelog
		Updates().
		To(counts)
	return top
}

func main() { stream.Main(topology) }

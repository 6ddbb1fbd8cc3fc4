// Package wordcount is the smallest example: it counts the words of a stream of
// lines.
package wordcount

import (
	_ "embed"
	"strings"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// Input and output topics.
var (
	Lines  = stream.NewTopic("lines", serde.String, serde.String)
	Counts = stream.NewTopic("counts", serde.String, serde.Int64)
)

// Speech is the sample input: Lincoln's Gettysburg Address.
//
//go:embed speech.txt
var Speech string

// Topology returns the job's topology.
func Topology() *stream.Topology {
	top := stream.New("wordcount")

	top.Stream(Lines).
		FlatMap(strings.FieldsSeq).
		Map(strings.ToLower).
		GroupBy("by-word", stream.Identity).
		Count("word-counts").
		Updates().
		To(Counts)

	return top
}

// Package rekeyed is a job with one repartition topic that is ordered under format 2, and one that combines. It uses only
// the public API of the first release.
package rekeyed

import (
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// The application ID and its topics.
const (
	App         = "format-roll"
	In          = App + "-in"
	Out         = App + "-out"
	Counts      = App + "-counts"
	Combined    = App + "-to-count-repartition"
	Repartition = App + "-by-digit-repartition"
)

// Topology copies and counts numbers, with their last digit as the key.
func Topology() *stream.Topology {
	top := stream.New(App)
	numbers := top.Stream(stream.NewTopic(In, serde.String, serde.String)).SelectKey(func(n string) string { return n[len(n)-1:] })
	numbers.Repartition("by-digit").To(stream.NewTopic(Out, serde.String, serde.String))
	numbers.Repartition("to-count").GroupByKey().Count("counts").Updates().To(stream.NewTopic(Counts, serde.String, serde.Int64))
	return top
}

// Package rekeyed is a job with one repartition topic that is ordered, and one that combines.
package rekeyed

import (
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// The names of the topics, after the application ID.
const (
	In          = "-in"
	Out         = "-out"
	Counts      = "-counts"
	Combined    = "-to-count-repartition"
	Repartition = "-by-digit-repartition"
)

// Topology copies and counts numbers, with their last digit as the key.
func Topology(app string) *stream.Topology {
	top := stream.New(app)
	numbers := top.Stream(stream.NewTopic(app+In, serde.String, serde.String)).SelectKey(func(n string) string { return n[len(n)-1:] })
	numbers.Repartition("by-digit").To(stream.NewTopic(app+Out, serde.String, serde.String))
	numbers.Repartition("to-count").GroupByKey().Count("counts").Updates().To(stream.NewTopic(app+Counts, serde.String, serde.Int64))
	return top
}

// Package rekeyed is a job whose repartition topic is ordered under format 2. It uses only the public API of the first release.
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
	Repartition = App + "-by-digit-repartition"
)

// Topology copies numbers, with their last digit as the key.
func Topology() *stream.Topology {
	top := stream.New(App)
	top.Stream(stream.NewTopic(In, serde.String, serde.String)).
		SelectKey(func(n string) string { return n[len(n)-1:] }).Repartition("by-digit").
		To(stream.NewTopic(Out, serde.String, serde.String))
	return top
}

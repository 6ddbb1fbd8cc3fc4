// Package callhooks gives Weir's own processors access to parts of a processor call that stream.Context does not export.
package callhooks

import "context"

// A Call is the handling of one record or timer by a processor.
type Call interface {
	// Placement returns the partition of topic to which Murmur2 assigns key, and the partition that the task reads.
	Placement(topic, key string) (ofKey, ofTask int32, err error)

	// DropOlder counts the record as dropped because a newer one of its key has passed.
	DropOlder()

	// KafkaTime returns the timestamp of the Kafka record that the task has read, in ms, even if Topic.Timestamps has replaced it.
	KafkaTime() int64

	// CarriedIdentity returns the identity with which the input has passed a repartition topic, or "".
	CarriedIdentity() string

	// ShrinkInput hides the value of the input record, and its headers if they exceed 64 KiB, from the operators that receive the latest
	// side output. MapDurable would store them for dead letters, in one row with the output.
	ShrinkInput()

	// SkipsWindow reports whether a window that begins at the event time ms precedes the input of the processor's store. If so, it counts
	// the record as dropped.
	SkipsWindow(ms int64) bool

	// InPieces runs rest as the last part of the call, after the processor's function has succeeded. It is for output that may not fit in
	// memory: forward passes on what has been emitted so far, and returns an error if the task has failed. Such output cannot be taken
	// back, so an error of rest fails the task under any policy. The processor must have state of its own, and no shared state.
	InPieces(rest func(forward func() error) error)
}

// Key is the context key under which a stream.Context returns its Call.
type Key struct{}

// Of returns the Call of a stream.Context.
func Of(ctx context.Context) Call { return ctx.Value(Key{}).(Call) }

// WithStableOrigins calls add, which adds a TryMapRecord to a *stream.Topology. If a record has a carried identity, the function of that
// operator sees an Origin whose offset is derived from it. Package stream sets it.
var WithStableOrigins func(topology any, add func())

// SourcesOf returns the node IDs of the sources whose records can reach the named repartition of a *stream.Topology.
// Package stream sets it.
var SourcesOf func(topology any, repartition string) []int

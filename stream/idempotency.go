package stream

import (
	"context"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// IdempotencyKey names what a function calls another service for: the record that it was called with, at its operator, of its
// app. ctx is the function's own, in [Stream.MapAsync], [Stream.MapAsyncRecord] and [Processor], or one made from it. The key
// is the same in every attempt, after crashes, in other instances, and when a dead letter is redriven, and it is different
// for all else. A service that executes each key once therefore executes each record once. It is a UUID.
//
// A function that makes several calls for one record adds to the key what tells them apart.
//
// Where no such key can be had, as for timers and updates of tables, the app stops, whatever its error policy says, and the
// error tells why: a Repartition in front of the call helps, since its topic gives each record a place. IdempotencyKey panics
// if it is given any other context.
func IdempotencyKey(ctx context.Context) string {
	name, ok := ctx.Value(callKey{}).(func() (string, error))
	if !ok {
		panic(&flow.MisuseError{Text: "IdempotencyKey needs the context that a function of a topology was called with, or one made from it"})
	}
	key, err := name()
	if err != nil {
		panic(err)
	}
	return key
}

// callKey is where a context has the func() (string, error) that names the record at hand.
type callKey struct{}

// named is a context that names a record.
func named(ctx context.Context, c *flow.Context, n *flow.Naming) context.Context {
	return context.WithValue(ctx, callKey{}, func() (string, error) { return c.Name(n) })
}

// EventID lets [IdempotencyKey] know the records of a source by the ids that they have in a header, and not by where they
// stand: an event that was written to the topic twice is then called for under one key. No two events may have one id; what
// passes headers on, as Weir does, gives all that it makes of one event the same. Records without the header are known by
// where they stand.
func EventID(header string) SourceOption {
	return func(o *sourceSettings) { o.id = header }
}

// Package charges is a job whose calls, downstream of a repartition topic, all fail with their idempotency key as the error.
package charges

import (
	"context"
	"errors"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// The job's topics, and the header of its event IDs.
const (
	In       = "charges-in"
	Failed   = "charges-failed"
	IDHeader = "event-id"
)

// Topology returns the job.
func Topology() *stream.Topology {
	top := stream.New("charges")
	top.Stream(stream.NewTopic(In, serde.String, serde.String), stream.EventID(IDHeader), stream.OnError(stream.DeadLetter(Failed))).
		Repartition("cards").
		MapDurable("charge", 4, func(ctx context.Context, _ stream.Record[string, string]) (string, error) {
			return "", errors.New(stream.IdempotencyKey(ctx))
		})
	return top
}

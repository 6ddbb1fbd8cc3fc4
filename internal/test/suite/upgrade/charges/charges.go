// Package charges is a job whose calls, downstream of a repartition topic, all fail with their idempotency key as the error.
// It also has a saga downstream of one, whose starts need no event ID.
package charges

import (
	"context"
	"errors"
	"time"

	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// The names of the topics after the application ID, and the header of the event IDs.
const (
	In       = "-in"
	Failed   = "-failed"
	Orders   = "-orders"
	Commands = "-commands"
	Replies  = "-replies"
	IDHeader = "event-id"
)

// Topology returns the job.
func Topology(app string) *stream.Topology {
	top := stream.New(app)
	top.Stream(stream.NewTopic(app+In, serde.String, serde.String), stream.EventID(IDHeader), stream.OnError(stream.DeadLetter(app+Failed))).
		Repartition("cards").
		MapDurable("charge", 4, func(ctx context.Context, _ stream.Record[string, string]) (string, error) {
			return "", errors.New(stream.IdempotencyKey(ctx))
		})
	send := saga.Send(stream.NewTopic(app+Commands, serde.String, serde.String), stream.Identity[string])
	saga.Saga[string]{Name: "order", Replies: app + Replies, Steps: []saga.Step[string]{
		{Name: "reserve", Do: send, Timeout: time.Hour},
		{Name: "capture", Do: send, Timeout: time.Hour},
	}}.Run(top, top.Stream(stream.NewTopic(app+Orders, serde.String, serde.String)).Repartition("customers"))
	return top
}

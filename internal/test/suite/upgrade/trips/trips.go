// Package trips defines a job with a saga. Its names are stored in fixtures and must not change.
package trips

import (
	"context"
	"time"

	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// The application and its topics.
const (
	App      = "trips"
	Starts   = "starts"
	Replies  = "replies"
	Commands = "commands"
	Statuses = "statuses"
)

// A Trip lists the results of its finished steps.
type Trip struct{ Results []string }

// forever keeps the sagas of a fixture from timing out or expiring.
const forever = 100 * 365 * 24 * time.Hour

// Topology returns the job. The Call of the saga with the key held does not return until the job stops.
func Topology(held string) *stream.Topology {
	send := saga.Send(stream.NewTopic(Commands, serde.String, serde.JSON[Trip]()), stream.Identity[Trip])
	apply := func(t Trip, result []byte) (Trip, error) { return Trip{append(t.Results, string(result))}, nil }
	quote := saga.Call(func(ctx context.Context, c saga.Command, t Trip) (Trip, error) {
		if c.Key == held {
			<-ctx.Done()
			return t, ctx.Err()
		}
		return apply(t, []byte(`"`+c.ID+`"`))
	})
	top := stream.New(App)
	saga.Saga[Trip]{Name: "trip", Replies: Replies, Retain: forever, Steps: []saga.Step[Trip]{
		{Name: "flight", Do: send, Undo: send, Apply: apply, Timeout: forever, Attempts: 2, Backoff: time.Minute},
		{Name: "quote", Do: quote, Timeout: forever},
		{Name: "hotel", Do: send, Undo: send, Apply: apply, Timeout: forever, Attempts: 1},
		{Name: "pay", Do: send, Pivot: true, Apply: apply, Timeout: forever, Attempts: 1},
		{Name: "ticket", Do: send, Apply: apply, Timeout: forever, Attempts: 1},
	}}.Run(top, top.Stream(stream.NewTopic(Starts, serde.String, serde.JSON[Trip]()))).
		To(stream.NewTopic(Statuses, serde.String, serde.JSON[saga.Status[Trip]]()))
	return top
}

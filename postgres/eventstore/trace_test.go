package eventstore_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/postgres"
	"github.com/weirstream/weir/postgres/outbox"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

const traceparent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"

var (
	requests = stream.NewTopic("requests", serde.String, serde.Int64)
	trace    = stream.Headers{{Key: "traceparent", Value: []byte(traceparent)}, {Key: "tracestate", Value: []byte("vendor=1")}}
)

// traces removes the events from the outbox, and returns the traceparent and tracestate of each.
func (b *bank) traces() (list []string) {
	for _, r := range b.outboxRecords() {
		list = append(list, string(r.Headers.Get("traceparent"))+" "+string(r.Headers.Get("tracestate")))
	}
	return list
}

func TestTraceContinuesFromAServedCommand(t *testing.T) {
	b, top := newBank(t), stream.New("bank")
	postgres.NewParticipant(newDB(b.pool)).Serve("serve", 1, top.Stream(requests),
		func(ctx context.Context, tx pgx.Tx, _ saga.Command, cents int64) ([]byte, error) {
			_, _, err := b.Execute(ctx, tx, alice, event.Meta{}, deposit(cents))
			return nil, err
		})
	d := streamtest.New(t, top)
	for i, h := range []stream.Headers{trace, nil, trace.With("traceparent", []byte("malformed"))} {
		cmd := saga.Command{Key: "order", ID: string(rune('a' + i)), ReplyTo: "replies", Attempt: 1}
		d.SendRecord(requests, stream.Record[string, int64]{Key: cmd.Key, Value: 5, Headers: append(cmd.Headers(), h...), Time: time.Now()})
	}
	require.Len(t, d.ReceivedBytes("replies"), 3)
	require.Equal(t, []string{traceparent + " vendor=1", " ", " "}, b.traces())
}

func TestOutboxEventKeepsItsOwnTrace(t *testing.T) {
	b := newBank(t, outbox.Schema)
	plain := outbox.Event{Topic: "accounts", AggregateID: "alice"}
	traced := plain
	traced.Headers = traced.Headers.With("traceparent", []byte("own"))
	require.NoError(t, pgx.BeginFunc(b.ctx, b.pool, func(tx pgx.Tx) error {
		return outbox.Write(event.WithTrace(b.ctx, trace), tx, traced, plain)
	}))
	require.Equal(t, []string{"own ", traceparent + " vendor=1"}, b.traces())
}

func TestTraceContinuesFromACall(t *testing.T) {
	b, top := newBank(t), stream.New("bank")
	pay := saga.Call(func(ctx context.Context, cmd saga.Command, cents int64) (int64, error) {
		_, _, err := b.Execute(ctx, nil, alice, command(cmd.ID), deposit(cents))
		return cents, err
	})
	saga.Saga[int64]{Name: "order", Replies: "replies", Steps: []saga.Step[int64]{{Name: "pay", Do: pay, Timeout: limit}}}.
		Run(top, top.Stream(requests))
	streamtest.New(t, top).SendRecord(requests, stream.Record[string, int64]{Key: "order", Value: 5, Headers: trace, Time: time.Now()})
	require.Equal(t, []string{traceparent + " vendor=1"}, b.traces())
}

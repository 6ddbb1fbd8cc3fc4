package database

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// A Writer writes to a database what a partition of its log says, under one claim. It is used by one goroutine.
type Writer struct {
	Node  *graph.Node
	Claim *flow.Claim
	Task  *flow.Task // what a record is rejected with that the database refuses: its output gets the dead letter
	Sleep func(ctx context.Context, d time.Duration) error
	// Deliver returns once the dead letters that the task's output got are in their topic.
	Deliver func(ctx context.Context) error
	// Held is told what offset the database has passed.
	Held func(position int64)
}

// Write writes records, of which there is at least one. If the database refuses them, they are halved, until what it refuses is
// alone: that meets the error policy. After an error it is not known how much was written; the next claim tells.
func (w *Writer) Write(ctx context.Context, records []*kgo.Record) error {
	err := w.apply(ctx, records, records[len(records)-1].Offset)
	switch {
	case !isRefusal(err):
		return err
	case len(records) == 1:
		return w.refused(ctx, records[0], err)
	}
	half := len(records) / 2
	if err := w.Write(ctx, records[:half]); err != nil {
		return err
	}
	return w.Write(ctx, records[half:])
}

// apply lets the database have records, or only pass them.
func (w *Writer) apply(ctx context.Context, records []*kgo.Record, position int64) error {
	if err := guarded(ctx, func(ctx context.Context) error { return w.Claim.Apply(ctx, records, position) }); err != nil {
		return fmt.Errorf("cannot write %d records up to offset %d: %w", len(records), position, err)
	}
	w.Held(position)
	return nil
}

// mostPatience is for how long a database may take for one answer. One whose machine is gone never gives it, and TCP notices that
// after a quarter of an hour, when another has long taken its place.
const mostPatience = 2 * time.Minute

// guarded calls a function of a database.
func guarded(ctx context.Context, f func(context.Context) error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, mostPatience)
	defer cancel()
	defer func() {
		if p := recover(); p != nil {
			err = flow.Recovered(p)
		}
	}()
	return f(ctx)
}

// isRefusal reports whether it is what a record says that the database does not take: be it the database that says so, or a
// panic of the function that is given the record.
func isRefusal(err error) bool {
	var record *flow.RecordError
	var permanent *flow.PermanentError
	var panicked *flow.PanicError
	return !errors.As(err, &record) && (errors.As(err, &permanent) || errors.As(err, &panicked))
}

// refused tries a record again that the database does not take, as often as the error policy says, and then applies that.
func (w *Writer) refused(ctx context.Context, rec *kgo.Record, why error) error {
	if err := guarded(ctx, w.Node.Database.Check); err != nil { // it is not the record's fault
		return err
	}
	attempts, wait := 1, w.Node.Policy.Wait
	for ; attempts <= w.Node.Policy.Retry; attempts++ {
		if err := w.Sleep(ctx, wait); err != nil {
			return err
		}
		wait *= 2
		if why = w.apply(ctx, []*kgo.Record{rec}, rec.Offset); !isRefusal(why) {
			return why
		}
	}
	var c flow.Context
	if err := c.ReadEntry(rec); err != nil {
		return err
	}
	c.Task, c.Source, c.Headers = w.Task, rec, rec.Headers // a letter that is redriven is written to the log again
	c.Reject(w.Node.Policy, int32(w.Node.ID), flow.Failed, why, attempts)
	if c.Err != nil {
		return c.Err
	}
	if err := w.Deliver(ctx); err != nil {
		return fmt.Errorf("cannot write a dead letter: %w", err)
	}
	return w.apply(ctx, nil, rec.Offset)
}

package checkpoint

import (
	"context"
	"errors"
	"fmt"
)

// Participant is the interface through which a task (the processing of one input partition) takes part in a Kafka
// commit. [Interval.Commit] flushes its state changes, collects its input offsets and notifies it of success.
type Participant interface {
	// Flush emits the task's dirty rows as changelog records and table updates.
	Flush(commit int64) error
	// Offsets returns the offsets to commit: none if the task did nothing since
	// the last commit.
	Offsets() ([]Offset, error)
	// Committed notifies the task that the commit succeeded at time wall, in Unix milliseconds.
	Committed(commit, wall int64)
}

// Log is the interface through which [Interval.Commit] flushes produced records and commits input offsets. It is
// implemented by a Kafka client with at most one open transaction, and by fakes in tests.
type Log interface {
	// Flush waits until all produced records are acknowledged, and returns the first error.
	Flush(ctx context.Context) error
	// CommitOffsets adds offsets to the open transaction, or commits them immediately if there is none.
	CommitOffsets(ctx context.Context, offsets []Offset) error
	// End commits the open transaction, if any. After an error, the outcome is unknown.
	End(ctx context.Context) error
}

// Point names a step of the commit protocol at which tests can inject a crash.
type Point string

// Crash injection points, in protocol order.
const (
	AfterPoll      Point = "after poll"
	AfterProcess   Point = "after process"
	AfterFlush     Point = "after changelog produce"
	BeforeOffsets  Point = "before offset commit"
	AfterOffsets   Point = "after offset commit"
	BeforeEnd      Point = "before EndTxn"
	AfterEnd       Point = "after EndTxn"
	BeforeWrite    Point = "before the Pebble write"
	DuringWrite    Point = "during the Pebble write"
	BetweenClosing Point = "between two steps of a closing"
)

// Hook is a test callback that runs at each [Point]. Returning an error simulates a crash of the worker.
type Hook func(Point) error

// Reach tells the test hook h that the commit protocol has arrived at step p. If the hook returns an error, Reach wraps
// it in a [CrashError] to simulate a crash at that step. A nil hook does nothing.
func (h Hook) Reach(p Point) error {
	if h == nil {
		return nil
	}
	if err := h(p); err != nil {
		return &CrashError{Point: p, Err: err}
	}
	return nil
}

// CrashError is a simulated crash, injected by a test [Hook]. The worker stops without cleaning up.
type CrashError struct {
	Point Point
	Err   error
}

func (e *CrashError) Error() string { return fmt.Sprintf("simulated crash %s: %v", e.Point, e.Err) }
func (e *CrashError) Unwrap() error { return e.Err }

// NotCommittedError reports that a commit failed or that its outcome is unknown. The tasks must be reopened from the
// offsets committed in Kafka.
type NotCommittedError struct {
	Doubt bool // the outcome is unknown: the commit was requested but not confirmed
	Err   error
}

func (e *NotCommittedError) Error() string {
	if e.Doubt {
		return fmt.Sprintf("commit outcome is unknown: %v", e.Err)
	}
	return fmt.Sprintf("commit failed: %v", e.Err)
}

func (e *NotCommittedError) Unwrap() error { return e.Err }

// Interval represents one commit interval of a worker: the output, state changes and input offsets that its tasks have
// accumulated since the previous commit. [Interval.Commit] commits them together.
type Interval struct {
	Number   int64
	Tasks    []Participant
	Log      Log
	Controls func() error // writes the watermark records
	Wall     func() int64
	Hook     Hook
}

// Commit runs the commit protocol and reports whether there were offsets to commit. It returns a [*NotCommittedError]
// if the commit failed in Kafka or its outcome is unknown. Any other error comes from a task, and means that nothing
// was committed.
func (i *Interval) Commit(ctx context.Context) (bool, error) {
	for _, t := range i.Tasks {
		if err := t.Flush(i.Number); err != nil {
			return false, err
		}
	}
	if err := i.Controls(); err != nil {
		return false, err
	}
	var offsets []Offset
	for _, t := range i.Tasks {
		o, err := t.Offsets()
		if err != nil {
			return false, err
		}
		offsets = append(offsets, o...)
	}
	if err := i.end(ctx, offsets); err != nil {
		return false, err
	}
	wall := i.Wall()
	for _, t := range i.Tasks {
		t.Committed(i.Number, wall)
	}
	return len(offsets) > 0, nil
}

func (i *Interval) end(ctx context.Context, offsets []Offset) error {
	if err := i.Log.Flush(ctx); err != nil {
		return &NotCommittedError{Err: fmt.Errorf("cannot produce all output and changelog records to Kafka: %w", err)}
	}
	if err := errors.Join(i.Hook.Reach(AfterFlush), i.Hook.Reach(BeforeOffsets)); err != nil {
		return err
	}
	if len(offsets) > 0 {
		if err := i.Log.CommitOffsets(ctx, offsets); err != nil {
			return &NotCommittedError{Err: fmt.Errorf("cannot commit offsets: %w", err)}
		}
	}
	if err := errors.Join(i.Hook.Reach(AfterOffsets), i.Hook.Reach(BeforeEnd)); err != nil {
		return err
	}
	if err := i.Log.End(ctx); err != nil {
		return &NotCommittedError{Doubt: true, Err: err}
	}
	return i.Hook.Reach(AfterEnd)
}

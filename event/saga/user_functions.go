package saga

import (
	"context"
	"errors"
	"fmt"
	"path"
	"runtime"
	"strings"
	"time"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/stream"
)

// Errors and panics of user functions affect one saga only. They never reach the error policy, which would stop the app or
// consume the saga's timer.

// wants implements userFunctions.
func (c *coordinator[S]) wants(step int) (wanted bool, err error) {
	condition := c.action(step, false).wanted
	if condition == nil {
		return true, nil
	}
	data := c.getData()
	err = catchPanic(func() error { wanted = condition(data); return nil })
	return wanted, err
}

// prepare implements userFunctions.
func (c *coordinator[S]) prepare(step int, undo bool) error {
	switch a := c.action(step, undo); a.kind {
	case noAction:
		return errors.New("the step no longer has an Undo in this release; " +
			"run streamrun saga retry to continue without undoing the step")
	case sendAction:
		data := c.getData()
		return catchPanic(func() error { c.command = a.build(data); return nil })
	}
	return nil
}

var errNoApply = errors.New("the reply has data, but the action is no longer a Send; " +
	"to keep the data, deploy a Send or Call with Apply and retry with streamrun saga retry; " +
	"to discard the data, run streamrun saga skip")

// apply implements userFunctions. The reply shows whether it comes from a Call, because the step may have changed since.
func (c *coordinator[S]) apply(step int, undo bool, reply *message) error {
	var data S
	var err error
	switch apply := c.action(step, undo).apply; {
	case reply.State != nil:
		err = catchPanic(func() error {
			s, err := c.dataSerde()
			if err == nil {
				data, err = s.Decode(*reply.State)
			}
			return err
		})
	case apply != nil && c.action(step, undo).kind != awaitAction:
		data = c.getData()
		err = catchPanic(func() (err error) { data, err = apply(data, reply.data()); return err })
	case !undo && c.action(step, undo).kind != sendAction && len(reply.data()) > 0:
		return errNoApply
	default:
		return nil
	}
	if err != nil {
		return err
	}
	return c.setData(data)
}

// applySignal implements userFunctions.
func (c *coordinator[S]) applySignal(step int, event []byte) error {
	data := c.getData()
	err := catchPanic(func() (err error) { data, err = c.action(step, false).apply(data, event); return err })
	if err == nil {
		err = notRefusal(c.setData(data))
	}
	return err
}

// notRefusal keeps only the text of an error, which a serde may have marked as permanent.
func notRefusal(err error) error {
	if err == nil {
		return nil
	}
	return errors.New(err.Error())
}

// setData stores data if it can be encoded and is small enough. Otherwise the commit would fail and stop the app.
func (c *coordinator[S]) setData(data S) error {
	err := catchPanic(func() (err error) { c.scratch, err = c.encode(c.scratch[:0], data); return err })
	if err == nil {
		c.putData(data)
	}
	return err
}

// maxDataBytes keeps the data's row, and a Call's result in base64, below Kafka's default limit of 1 MB for a record.
const maxDataBytes = 512 << 10

func (d *definition[S]) encode(dst []byte, data S) ([]byte, error) {
	s, err := d.dataSerde()
	if err != nil {
		return nil, err
	}
	if dst, err = s.Append(dst, data); err != nil {
		return nil, fmt.Errorf("the saga's data cannot be encoded: %w", err)
	}
	if len(dst) > maxDataBytes {
		return nil, fmt.Errorf("the saga's data has %d bytes, but the limit is %d; store large values elsewhere", len(dst), maxDataBytes)
	}
	return dst, nil
}

// coversHeader passes message.Covers to a Call.
const coversHeader = "saga-covers"

// runCall runs the function of a Call and returns its reply. MapDurable calls it concurrently for different sagas.
func (d *definition[S]) runCall(ctx context.Context, r stream.Record[string, S]) ([]byte, error) {
	command, err := CommandOf(r.Headers)
	if err != nil {
		return nil, err
	}
	step, undo := d.index(stepOf(command.ID)), isUndo(command.ID)
	if step < 0 || d.action(step, undo).kind != callAction {
		return command.Reply(nil, errors.New("the action is no longer a Call")), nil
	}
	timeout := time.Duration(d.steps[step].timeoutOf(undo)) * time.Millisecond
	limited, cancel := context.WithTimeout(event.WithTrace(ctx, r.Headers), timeout)
	defer cancel()
	reply := message{ID: command.ID, Attempt: command.Attempt, Outcome: outcomeDone}
	err = catchPanic(func() error {
		data, err := d.action(step, undo).call(limited, command, r.Value)
		if err != nil {
			if reply.setError(err); reply.Outcome == outcomeFailed && limited.Err() != nil {
				reply.Outcome = outcomeTimeout
			}
			return nil
		}
		encoded, err := d.encode(nil, data)
		if err != nil {
			return fmt.Errorf("the call succeeded, but %w", err)
		}
		reply.State, reply.Covers = &encoded, string(r.Headers.Get(coversHeader))
		return nil
	})
	if err != nil {
		reply.Outcome, reply.Error = outcomePanic, shorten(err.Error())
	}
	if reply.Outcome != outcomeDone && ctx.Err() != nil { // the task is stopping; its next owner repeats the call
		return nil, ctx.Err()
	}
	return reply.encode(), nil
}

// catchPanic calls f and converts a panic to an error that names its source line.
func catchPanic(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic at %s: %v", panicSite(), p)
		}
	}()
	return f()
}

// panicSite must be called by the deferred function that recovered.
func panicSite() string {
	var pcs [16]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(3, pcs[:])])
	for {
		f, more := frames.Next()
		if !more || !strings.HasPrefix(f.Function, "runtime.") && !strings.HasPrefix(f.Function, "internal/runtime/") {
			return fmt.Sprintf("%s:%d", path.Base(f.File), f.Line)
		}
	}
}

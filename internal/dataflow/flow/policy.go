package flow

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/state"
)

// An Action is what happens to a record that cannot go on.
type Action uint8

// The actions.
const (
	Stop       Action = iota // the app stops
	Skip                     // the record is dropped and counted
	DeadLetter               // the record is written to another topic, and counted
)

// A Policy says what happens to records that cannot be decoded, processed or
// produced. It is shared by tasks.
type Policy struct {
	Action Action
	Topic  string        // of dead letters
	Retry  int           // more attempts
	Wait   time.Duration // before the first of them; twice as long before each that follows
}

// A PermanentError is one that no retry can mend.
type PermanentError struct{ Err error }

func (e *PermanentError) Error() string { return e.Err.Error() }
func (e *PermanentError) Unwrap() error { return e.Err }

// A RecordError says which record failed where, and why. It stops the app.
type RecordError struct {
	Operator string
	Where    string
	Err      error
}

func (e *RecordError) Error() string {
	s := fmt.Sprintf("operator %s: %s: %v", e.Operator, e.Where, e.Err)
	var p *PanicError
	if errors.As(e.Err, &p) {
		s += "\n" + string(p.Stack)
	}
	return s
}

func (e *RecordError) Unwrap() error { return e.Err }

// Reject applies the policy to the record at hand: it cannot pass node because
// of err, after that many attempts. Where state could not be read, or a serde or
// a service fails for now, nothing is wrong with the record, and the task ends. In the
// latter case its worker begins again after a while.
func (c *Context) Reject(p *Policy, node int32, why Reason, err error, attempts int) {
	c.failed(why, err)
	if isOfState(err) {
		c.Fail(err)
		return
	}
	action := p.Action
	if Passes(err) || isMisuse(err) {
		action = Stop
	}
	switch action {
	case Skip:
		c.Drop(node, why)
	case DeadLetter:
		c.Drop(node, why)
		c.deadLetter(p.Topic, node, why, err, attempts)
	default:
		c.Fail(&RecordError{Operator: c.Task.Names[node], Where: c.Where(), Err: err})
	}
}

// Try calls f, again as the policy says, and returns whether it succeeded. If
// not, the policy has been applied to the record.
func (c *Context) Try(p *Policy, node int32, f func() error) bool {
	wait := p.Wait
	for attempt := 1; ; attempt++ {
		err := c.attempt(node, f)
		if err == nil {
			return true
		}
		if attempt > p.Retry || Stays(err) || isOfState(err) {
			c.Reject(p, node, Failed, err, attempt)
			return false
		}
		if err := c.Task.Sleep(wait.Milliseconds()); err != nil {
			c.Fail(err)
			return false
		}
		wait *= 2
	}
}

// Stays reports whether an error is one that no retry can mend.
func Stays(err error) bool {
	var permanent *PermanentError
	return errors.As(err, &permanent) || isMisuse(err)
}

func isMisuse(err error) bool {
	var misuse *MisuseError
	return errors.As(err, &misuse)
}

func isOfState(err error) bool {
	var failed *state.Error
	return errors.As(err, &failed)
}

// attempt calls f, which calls a user's function.
func (c *Context) attempt(node int32, f func() error) error {
	if c.Task.Watch != nil {
		defer c.Task.Watch.Time(node)()
	}
	return guard(f)
}

func guard(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = Recovered(p)
		}
	}()
	return f()
}

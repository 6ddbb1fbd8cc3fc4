package saga

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/stream"
)

// The headers of a command. Participants in other languages read them, so they must not change.
const (
	idHeader        = "saga-command-id"
	keyHeader       = "saga-key"
	replyToHeader   = "saga-reply-to"
	attemptHeader   = "saga-attempt"
	startedHeader   = "saga-started"
	undoesHeader    = "saga-undoes"
	forgottenHeader = "saga-forgotten"
	retriableHeader = "saga-retriable"

	// These are part of the envelope. CommandOf does not need the rest of it.
	tenantHeader      = "tenant"
	correlationHeader = "correlation-id"
)

// Command identifies a request from a saga to a participant. It travels in record headers.
//
// A participant must store the result of each ID with the command's effect, and return that result when the ID arrives
// again. If an Undo arrives for a command that has not run, the participant must do nothing and report success. After any
// Undo, it must refuse the command that was undone. See also Forgotten.
type Command struct {
	Key     string    // the saga's key, which must also be the record key of the reply
	ID      string    // unique among all sagas, and the same in every attempt; at most 102 ASCII characters
	Undoes  string    // in an Undo, the ID of the command to undo; empty otherwise, and in the Undo of an Await
	ReplyTo string    // the topic for the reply
	Attempt int       // 1 for the first attempt
	Started time.Time // when the saga started; a participant needs the results that it has stored since then

	// Forgotten is set in an Undo, to Started less a day, or less [Saga.Retain] if that is shorter. If the Do first ran with a Started
	// that is not after it, the saga may have completed before, and have been started again. The participant should refuse the Undo.
	Forgotten time.Time

	// Tenant and Correlation come from the envelope of the saga's start, and are empty if that has none.
	Tenant, Correlation string

	// Retriable is true for an Undo and for steps after the pivot. The saga retries them even after a refusal, so the
	// participant should not store a refusal.
	Retriable bool
}

// CommandOf returns the command that h describes. If a header is missing or malformed, it returns a [stream.Permanent] error.
func CommandOf(h stream.Headers) (Command, error) {
	c := Command{
		Key: string(h.Get(keyHeader)), ID: string(h.Get(idHeader)), Undoes: string(h.Get(undoesHeader)),
		ReplyTo: string(h.Get(replyToHeader)), Retriable: string(h.Get(retriableHeader)) == "true",
		Tenant: string(h.Get(tenantHeader)), Correlation: string(h.Get(correlationHeader)),
	}
	attempt, err := strconv.Atoi(string(h.Get(attemptHeader)))
	switch {
	case c.ID == "":
		return Command{}, headerError(h, idHeader, "a command ID")
	case c.ReplyTo == "":
		return Command{}, headerError(h, replyToHeader, "a topic name")
	case err != nil || attempt < 1:
		return Command{}, headerError(h, attemptHeader, "a positive integer")
	}
	c.Attempt = attempt
	if c.Started, err = timeHeader(h, startedHeader); err != nil {
		return Command{}, err
	}
	if c.Forgotten, err = timeHeader(h, forgottenHeader); err != nil {
		return Command{}, err
	}
	return c, nil
}

// timeHeader returns the zero time if the header is missing.
func timeHeader(h stream.Headers, name string) (time.Time, error) {
	text := h.Get(name)
	if text == nil {
		return time.Time{}, nil
	}
	ms, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil {
		return time.Time{}, headerError(h, name, "a time in Unix milliseconds")
	}
	return time.UnixMilli(ms).UTC(), nil
}

func headerError(h stream.Headers, name, want string) error {
	return stream.Permanent(fmt.Errorf("saga: the record is not a saga command: header %s is %.40q, but must be %s", name, h.Get(name), want))
}

// Headers returns the headers from which [CommandOf] reads c. Use it to test a participant without a saga.
func (c Command) Headers() stream.Headers {
	return c.appendHeaders(event.Meta{Tenant: c.Tenant, Correlation: c.Correlation}.Headers())
}

// appendHeaders appends the headers that are not part of the envelope.
func (c Command) appendHeaders(h stream.Headers) stream.Headers {
	h = slices.Grow(h, 7)
	// One buffer holds all values, which saves an allocation per header.
	buf := make([]byte, 0, len(c.ID)+len(c.Key)+len(c.ReplyTo)+len(c.Undoes)+32)
	add := func(key string, extended []byte) {
		h = append(h, stream.Header{Key: key, Value: extended[len(buf):len(extended):len(extended)]})
		buf = extended
	}
	add(idHeader, append(buf, c.ID...))
	add(keyHeader, append(buf, c.Key...))
	add(replyToHeader, append(buf, c.ReplyTo...))
	add(attemptHeader, strconv.AppendInt(buf, int64(c.Attempt), 10))
	if !c.Started.IsZero() {
		add(startedHeader, strconv.AppendInt(buf, c.Started.UnixMilli(), 10))
	}
	if c.Undoes != "" {
		add(undoesHeader, append(buf, c.Undoes...))
	}
	if !c.Forgotten.IsZero() {
		add(forgottenHeader, strconv.AppendInt(buf, c.Forgotten.UnixMilli(), 10))
	}
	if c.Retriable {
		add(retriableHeader, append(buf, "true"...))
	}
	return h
}

// Reply returns the value of the record that answers c. Write it to the topic c.ReplyTo with the key c.Key.
//
// If err is nil, the command succeeded, and the step's Apply function receives data. A [stream.Permanent] error means that
// the command is refused: nothing was done, in this or any other attempt. After any other error the outcome is unknown,
// and the saga tries again. The first 512 bytes of the error's text are stored with the saga and shown to operators.
func (c Command) Reply(data []byte, err error) []byte {
	m := message{ID: c.ID, Attempt: c.Attempt}
	if err != nil {
		m.setError(err)
	} else {
		m.Outcome = outcomeDone
		m.setData(data)
	}
	return m.encode()
}

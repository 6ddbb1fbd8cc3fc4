package saga

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// Starts and replies are in different topics, so a cancel request or signal can overtake its start. After a restore, so can a saga's whole
// history, for example while the start passes through a repartition topic. Replies must then be kept with the requests, and in order:
// a cancel request that was rejected because it followed the pivot would be accepted without them.
//
// For the same reason, the kept messages of a key are deleted together, and once one has not fit, no later one is kept. That deletion
// only frees the space: a restore reads the messages again, before or after the start. Timestamps decide whether one has expired.
const (
	maxEarlyAge      = 24 * time.Hour
	maxEarlyMessages = 256
	maxEarlyBytes    = 768 << 10 // the largest result of a Call fits, and the row stays below Kafka's default limit of 1 MB
)

// earlyMessages is the stored row of a key's messages that match no saga.
type earlyMessages struct {
	Messages []earlyMessage `msgpack:"m" json:"messages"`
	Full     bool           `msgpack:"f,omitempty" json:"full,omitempty"`
}

type earlyMessage struct {
	Value  []byte `msgpack:"v" json:"value"`
	Tenant string `msgpack:"t,omitempty" json:"tenant,omitempty"` // of a request, which may have it in a header
	Time   int64  `msgpack:"w" json:"time"`
}

// An earlyBuffer keeps messages until their saga starts.
type earlyBuffer struct {
	row   *state.Value[earlyMessages]
	timer *stream.Timer // set while row exists
}

// keep stores a message until a time, or returns why it cannot.
func (b *earlyBuffer) keep(early earlyMessage, until time.Time) error {
	e, exists := b.row.Get()
	size := len(early.Value) + len(early.Tenant)
	for _, m := range e.Messages {
		size += len(m.Value) + len(m.Tenant)
	}
	if e.Full = e.Full || len(e.Messages) == maxEarlyMessages || size > maxEarlyBytes; !e.Full {
		e.Messages = append(e.Messages, early)
	}
	if b.row.Set(e); !e.Full || !exists {
		b.timer.Set(until)
	}
	if e.Full {
		return fmt.Errorf("the record cannot be kept: its saga has not started, and a key keeps at most %d such records, of %d bytes in all; "+
			"send it again after the saga has started", maxEarlyMessages, maxEarlyBytes)
	}
	return nil
}

// keepEarly returns how long a cancel request or signal waits for its start, in ms.
func (p *plan) keepEarly() int64 { return min(maxEarlyAge.Milliseconds(), p.retain) }

// isExpired reports whether m was written too long before the saga's start. Once a command has succeeded, the reply topic alone orders
// the saga's messages, so no restore can read them differently.
func (t *transition) isExpired(m *message) bool {
	return t.Unordered && m.mayBeEarly() && m.written <= min(t.Latest, t.Started)-t.plan.keepEarly()
}

// take removes and returns the messages for a saga that starts.
func (b *earlyBuffer) take(id, tenant string) (taken []*message) {
	e, _ := b.row.Get()
	e.Messages = slices.DeleteFunc(e.Messages, func(kept earlyMessage) bool {
		m, err := decodeMessage(kept.Value)
		matches := err == nil && (sagaOf(m.ID) == id || m.ID == "" && (kept.Tenant == tenant || kept.Tenant == "" || tenant == ""))
		if matches {
			m.written, taken = kept.Time, append(taken, m)
		}
		return matches
	})
	switch {
	case len(taken) == 0:
	case len(e.Messages) == 0:
		b.row.Clear()
		b.timer.Cancel()
	default:
		b.row.Set(e)
	}
	return taken
}

// expire deletes all messages, and returns those that have not been reported yet.
func (b *earlyBuffer) expire() (unreported []*message) {
	e, _ := b.row.Get()
	for _, kept := range e.Messages {
		m, err := decodeMessage(kept.Value)
		if err != nil || !m.mayBeEarly() {
			continue
		}
		m.Tenant = kept.Tenant
		unreported = append(unreported, m)
	}
	b.row.Clear()
	return mergeCopies(unreported, func(*message) bool { return true })
}

// mergeCopies combines the equal copies of each expired signal. It then has one report, whose redrive reaches all its steps.
func mergeCopies(messages []*message, isExpired func(*message) bool) (merged []*message) {
	for _, m := range messages {
		i := slices.IndexFunc(merged, func(other *message) bool {
			return other.Signal != "" && other.EventID == m.EventID && other.Tenant == m.Tenant && bytes.Equal(other.Binary, m.Binary)
		})
		if i >= 0 && m.Signal != "" && m.EventID != "" && isExpired(m) {
			merged[i].addSteps(m.steps()...)
		} else {
			merged = append(merged, m)
		}
	}
	return merged
}

// willBeCanceled reports whether the early messages of a new saga are certain to cancel it. Without a reply among them, the saga
// holds its pivot.
func (t *transition) willBeCanceled(early []*message) bool {
	cancels := func(m *message) bool {
		return m.Action == actionCancel && (m.ID == "" || m.ID == t.ID) && !t.isExpired(m)
	}
	return slices.ContainsFunc(early, cancels) && !slices.ContainsFunc(early, func(m *message) bool { return m.Outcome != "" })
}

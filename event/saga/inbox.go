package saga

import (
	"bytes"
	"slices"
)

const (
	maxWaitingSignals = 64   // for each Await of a saga
	maxKnownSignals   = 1000 // the IDs of consumed signals that a saga remembers, and again of reported ones
)

// An inbox holds what one saga has received and not yet used. The JSON names are a stored format; see inbox_rows.go.
//
// Each Await has its own repartition topic, so an event arrives once for every Await whose stream has it. Only the copies for one step
// are in order. A step therefore takes the first of its own copies, which removes the others.
type inbox struct {
	Waiting  []inboxEntry `json:"waiting,omitempty"`  // in the order of the reply topic
	Consumed []string     `json:"consumed,omitempty"` // event IDs
	Reported []string     `json:"reported,omitempty"` // event IDs
	Received []string     `json:"received,omitempty"` // the steps that a signal has finished
	Arrivals arrivals     `json:"arrivals,omitempty"`
	Added    int          `json:"added,omitzero"` // the number of entries so far

	stored storedInbox
}

// An inboxEntry is the copy of a signal for one step, or a reply that its step cannot apply.
type inboxEntry struct {
	Number   int    `json:"number"`
	Step     string `json:"step"`
	EventID  string `json:"event_id,omitempty"` // empty if unknown; such a signal never counts as repeated
	IsReply  bool   `json:"reply,omitzero"`
	Claimed  bool   `json:"claimed,omitzero"`  // the step has taken the signal, but could not apply it
	Shared   bool   `json:"shared,omitzero"`   // false once the inbox is loaded; see inbox.upgrade
	Distinct bool   `json:"distinct,omitzero"` // see message.Distinct

	data []byte // until the entry is stored
}

func (e inboxEntry) isCopyOf(other inboxEntry) bool {
	return e.EventID != "" && e.EventID == other.EventID && e.Number != other.Number
}

func (b *inbox) add(e inboxEntry) {
	b.Added++
	e.Number = b.Added
	b.Waiting = append(b.Waiting, e)
}

// find returns the first entry that matches, or nil. The result is valid until the inbox changes.
func (b *inbox) find(matches func(inboxEntry) bool) *inboxEntry {
	if i := slices.IndexFunc(b.Waiting, matches); i >= 0 {
		return &b.Waiting[i]
	}
	return nil
}

func (b *inbox) nextSignal(step string) *inboxEntry {
	return b.find(func(e inboxEntry) bool { return e.Step == step && !e.IsReply })
}

func (b *inbox) reply(step string) *inboxEntry {
	return b.find(func(e inboxEntry) bool { return e.Step == step && e.IsReply })
}

func (b *inbox) isFull(step string) bool {
	n := 0
	for _, e := range b.Waiting {
		if e.Step == step {
			n++
		}
	}
	return n >= maxWaitingSignals
}

func (b *inbox) isDuplicate(m *message) bool {
	if m.EventID == "" {
		return false
	}
	isWaiting := b.find(func(e inboxEntry) bool { return e.EventID == m.EventID && e.Step == m.Signal }) != nil
	isReported := slices.Contains(b.Reported, m.EventID) && !m.Redriven
	return isWaiting || isReported || slices.Contains(b.Consumed, m.EventID)
}

// taken returns the event IDs of the signals that are consumed or waiting.
func (b *inbox) taken() []string {
	ids := slices.Clone(b.Consumed)
	for _, e := range b.Waiting {
		ids = append(ids, e.EventID)
	}
	return without(ids, "")
}

func (b *inbox) known() []string { return append(b.taken(), b.Reported...) }

// trimArrivals forgets the arrivals of the signals whose IDs are forgotten.
func (b *inbox) trimArrivals() {
	if len(b.Arrivals) <= maxKnownSignals {
		return
	}
	kept := arrivals{}
	for _, id := range b.known() {
		if steps, exists := b.Arrivals[id]; exists {
			kept[id] = steps
		}
	}
	b.Arrivals = kept
}

// earlierForm returns the ID that m may have had before a restore, or "".
func (b *inbox) earlierForm(m *message) string {
	own, isDerived := parseDerivedID(m.EventID)
	if !isDerived || m.Redriven || slices.Contains(b.known(), m.EventID) {
		return ""
	}
	for _, id := range b.known() {
		if other, _ := parseDerivedID(id); own.mayBeMoved(other) {
			return id
		}
	}
	return ""
}

// claim keeps other steps from taking a signal, and returns the entry.
func (b *inbox) claim(e *inboxEntry) inboxEntry {
	e.Claimed = true
	claimed := *e
	b.Consumed = remember(b.Consumed, claimed.EventID)
	b.removeCopies(claimed)
	return claimed
}

func (b *inbox) consume(e *inboxEntry) { b.remove(b.claim(e)) }

// reject removes a signal with its copies, and returns its report.
func (b *inbox) reject(e inboxEntry, reason string) *message {
	b.Consumed, b.Reported = without(b.Consumed, e.EventID), remember(b.Reported, e.EventID)
	report := &message{Signal: e.Step, EventID: e.EventID, Binary: b.stored.dataOf(e), Error: reason}
	for _, other := range b.Waiting {
		if other.isCopyOf(e) && bytes.Equal(b.stored.dataOf(other), report.Binary) {
			report.addSteps(other.Step)
		}
	}
	b.removeCopies(e)
	b.remove(e)
	return report
}

func (b *inbox) remove(e inboxEntry) {
	b.Waiting = slices.DeleteFunc(b.Waiting, func(other inboxEntry) bool { return other.Number == e.Number })
}

func (b *inbox) removeCopies(e inboxEntry) {
	b.Waiting = slices.DeleteFunc(b.Waiting, func(other inboxEntry) bool { return other.isCopyOf(e) })
}

func remember(ids []string, id string) []string {
	if id != "" {
		ids = with(ids, id)
	}
	return ids[max(len(ids)-maxKnownSignals, 0):]
}

package saga

import (
	"bytes"
	"encoding/json/v2"
	"fmt"
	"slices"
	"strconv"
)

// An inbox is stored in the map variable "signals". A new variable or field would keep an upgrade from rolling.
//
//	format  key            value
//	1       SAGA:STEP      the next signal of a step that progress.Signals lists
//	2       SAGA#2         the inbox as JSON
//	2       SAGA#2:NUMBER  the data of an entry
//
// Version c6150998 knows only format 1, and can run a saga between any two transitions of this one. Both formats are therefore written,
// and a difference between them shows what that version has done.
const inboxFormat = "#2"

type inboxRows interface {
	Get(key string) ([]byte, bool)
	Put(key string, value []byte)
	Delete(key string)
}

// storedInbox is an inbox as it was loaded.
type storedInbox struct {
	rows    inboxRows
	saga    string
	encoded []byte
	entries []inboxEntry
}

func (s *storedInbox) key() string                  { return s.saga + inboxFormat }
func (s *storedInbox) dataKey(e inboxEntry) string  { return s.key() + ":" + strconv.Itoa(e.Number) }
func (s *storedInbox) sharedKey(step string) string { return s.saga + ":" + step }

func hasEntry(entries []inboxEntry, e inboxEntry) bool {
	return slices.ContainsFunc(entries, func(other inboxEntry) bool { return other.Number == e.Number })
}

func (s *storedInbox) dataOf(e inboxEntry) []byte {
	if !hasEntry(s.entries, e) {
		return e.data
	}
	data, _ := s.rows.Get(s.dataKey(e))
	return data
}

// load reads the inbox of a saga into the zero value. It writes nothing.
func (b *inbox) load(rows inboxRows, p *progress) {
	b.stored = storedInbox{rows: rows, saga: p.ID}
	if encoded, exists := rows.Get(b.stored.key()); exists {
		if err := json.Unmarshal(encoded, b); err != nil {
			panic(fmt.Errorf("entry %s of state variable %s is corrupt; restore a savepoint: %w", b.stored.key(), signalsVariable, err))
		}
		b.stored.encoded, b.stored.entries = encoded, slices.Clone(b.Waiting)
	}
	b.followFormat1(p)
}

// followFormat1 applies the changes that an earlier version has made.
func (b *inbox) followFormat1(p *progress) {
	steps := slices.Clone(p.Signals)
	for _, e := range b.Waiting {
		if e.Shared {
			steps = with(steps, e.Step)
		}
	}
	for _, step := range steps {
		data, exists := b.stored.rows.Get(b.stored.sharedKey(step))
		isListed := slices.Contains(p.Signals, step)
		isAccepted := isListed && (slices.Contains(p.Done, step) || slices.Contains(p.Settled, step))
		if e := b.nextSignal(step); e != nil && e.Shared {
			isReplaced := exists && !bytes.Equal(data, b.stored.dataOf(*e))
			if isListed && !isAccepted && !isReplaced {
				continue
			}
			b.consume(e)
		} else if b.wasShared(step, data) { // it is the copy of a signal that another step has consumed
			exists = false
		}
		if isAccepted {
			b.Received = with(b.Received, step)
		} else if exists {
			b.add(inboxEntry{Step: step, data: data})
		}
	}
}

func (b *inbox) wasShared(step string, data []byte) bool {
	return slices.ContainsFunc(b.stored.entries, func(e inboxEntry) bool {
		return e.Shared && e.Step == step && bytes.Equal(data, b.stored.dataOf(e))
	})
}

// save writes the changes since load, and updates p.Signals.
func (b *inbox) save(p *progress) {
	s := &b.stored
	b.trimArrivals()
	b.saveFormat1(p)
	for _, e := range s.entries {
		if !hasEntry(b.Waiting, e) {
			s.rows.Delete(s.dataKey(e))
		}
	}
	for _, e := range b.Waiting {
		if !hasEntry(s.entries, e) {
			s.rows.Put(s.dataKey(e), e.data)
		}
	}
	if len(b.Waiting)+len(b.Consumed)+len(b.Reported)+len(b.Received) == 0 {
		if s.encoded != nil {
			s.rows.Delete(s.key())
		}
		return
	}
	encoded, _ := json.Marshal(b, json.Deterministic(true)) // all strings are valid UTF-8
	if !bytes.Equal(encoded, s.encoded) {
		s.rows.Put(s.key(), encoded)
	}
}

func (b *inbox) saveFormat1(p *progress) {
	var steps []string
	for i, e := range b.Waiting {
		isPassed := slices.Contains(p.Done, e.Step) || slices.Contains(p.Settled, e.Step)
		isNext := !e.IsReply && !isPassed && !slices.Contains(steps, e.Step)
		if isNext {
			steps = append(steps, e.Step)
		}
		if isNext && !e.Shared {
			b.stored.rows.Put(b.stored.sharedKey(e.Step), b.stored.dataOf(e))
		}
		b.Waiting[i].Shared = isNext
	}
	for _, step := range without(p.Signals, steps...) {
		b.stored.rows.Delete(b.stored.sharedKey(step))
	}
	p.Signals = steps
}

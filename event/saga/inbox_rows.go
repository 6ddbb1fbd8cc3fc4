package saga

import (
	"bytes"
	"encoding/json/v2"
	"fmt"
	"slices"
	"strconv"
)

// An inbox is stored in the map variable "signals".
//
//	key            value
//	SAGA#2         the inbox as JSON
//	SAGA#2:NUMBER  the data of an entry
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

	// obsolete holds the keys of rows that save deletes. The progress must be saved with that, because it has listed them.
	obsolete []string
}

func (s *storedInbox) key() string                 { return s.saga + inboxFormat }
func (s *storedInbox) dataKey(e inboxEntry) string { return s.key() + ":" + strconv.Itoa(e.Number) }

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
	b.upgrade(p)
}

// save writes the changes since load.
func (b *inbox) save() {
	s := &b.stored
	b.trimArrivals()
	for _, key := range s.obsolete {
		s.rows.Delete(key)
	}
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

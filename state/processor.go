package state

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Processing is the kind of a Pieces store.
const Processing = "processor"

// A Piece describes a piece of a processor's state.
type Piece struct {
	Kind     string // value, list, map, series, timer or wall-timer; task-map, schedule or wall-schedule
	Encoding string // of its values; of maps, also of its keys
	TTL      int64  // ms; 0 for ever. It may change.
	Gone     bool   // it was declared once, but was not the last time
}

// A Declared is a piece of a processor's state as the processor uses it: a
// *Value, *List, *Map or *Timer.
type Declared interface {
	base() *piece
	// decode decodes the value of a row whose key ends with rest.
	decode(rest string, raw []byte) (cell, error)
}

// A piece is what all of them have in common.
type piece struct {
	Piece
	name  string
	ttl   int64   // ms
	task  bool    // it is the task's, and not each key's
	store *Pieces // nil until it is opened
}

func newPiece(name, kind, encoding string, opts []Option) piece {
	ttl := SettingsOf(opts).TTL.Milliseconds()
	return piece{Piece: Piece{Kind: kind, Encoding: encoding, TTL: ttl}, name: name, ttl: ttl}
}

func (p *piece) base() *piece { return p }

// Name returns the piece's name and description.
func Name(d Declared) (string, Piece) { return d.base().name, d.base().Piece }

// OfTask reports whether a piece is the task's, and not each key's.
func OfTask(d Declared) bool { return d.base().task }

// A cell is the value of a row. Cells are not changed, but replaced: a call that
// fails puts the old ones back.
type cell interface {
	encode(dst []byte) ([]byte, error)
	// deadline is when a row is due that was written at that time, ms.
	deadline(written int64) (Deadline, bool)
	// shown is what audits and tests see.
	shown() any
}

// cells encodes cells. What it decodes is not typed yet.
type cells struct{}

func (cells) Append(dst []byte, c cell) ([]byte, error) { return c.encode(dst) }
func (cells) Decode(src []byte) (cell, error)           { return raw(src), nil }

// raw is a cell of a piece that is not declared any more.
type raw string

func (r raw) encode(dst []byte) ([]byte, error) { return append(dst, r...), nil }
func (r raw) shown() any                        { return []byte(r) }
func (raw) deadline(int64) (Deadline, bool)     { return Deadline{}, false }

// Pieces is a store of all the state that a processor has declared, in rows laid
// out name ‖ 0 ‖ uvarint(len(key)) ‖ key ‖ rest, where rest tells the entries of
// a list or map apart.
type Pieces struct {
	*KeyValue[cell]
	declared map[string]Declared
	groups   map[string]*sorted[cell] // cached rows of lists and maps, by what their keys begin with

	callHeaders *[]kgo.RecordHeader // see UseHeaders
	deferred    int                 // timers that the end of a bounded run has left for a later one

	// Of the present call.
	active    bool
	ringing   *Timer // that it is a call of; nil if of none
	rungAt    int64  // ms
	wall      int64  // the engine's clock, ms
	ending    bool   // time is at its end
	refused   error  // what it did that cannot be
	key       []byte // uvarint(len(key)) ‖ key
	keyless   bool   // there is none
	time      int64  // event time, ms
	now       int64  // the watermark by which rows have expired
	journal   []change
	scans     []*scan // loops that are under way
	journaled bool
	err       error
	rowKeys   []byte // scratch
}

// A change is what a row was before the present call changed it.
type change struct {
	row     *Row[cell]
	value   cell
	time    int64
	existed bool
}

// OpenPieces opens the store on a partition whose rows are restored.
func OpenPieces(p *Partition, log Changelog, declared []Declared) (*Pieces, error) {
	kv, err := OpenKeyValue[cell](p, log, cells{})
	if err != nil {
		return nil, err
	}
	p.view.shows(RowsByPiece(p.desc.Pieces), func() Progress { return Progress{} })
	s := &Pieces{KeyValue: kv, declared: map[string]Declared{}, groups: map[string]*sorted[cell]{}}
	for _, d := range declared {
		d.base().store = s
		s.declared[d.base().name] = d
	}
	kv.loaded, kv.entered, kv.left = s.loaded, s.entered, s.left
	return s, kv.schedule(func(r *Row[cell]) (Deadline, bool) { return r.Value.deadline(r.Time) })
}

// Join lets another value of a piece that is declared be used as well.
func (s *Pieces) Join(d Declared) { d.base().store = s }

// Begin lets pieces be used for a key, at an event time, with the watermark by
// which rows have expired. revocable says that Revoke may follow. Without a key, which
// is nil then, only the task's own pieces can be used.
func (s *Pieces) Begin(key []byte, time, now int64, revocable bool) {
	s.ringing, s.refused, s.scans = nil, nil, s.scans[:0]
	s.key = append(binary.AppendUvarint(s.key[:0], uint64(len(key))), key...)
	s.time, s.now, s.active, s.journaled, s.keyless = time, now, true, revocable, key == nil
}

// Clock tells what time the engine's clock shows, ms.
func (s *Pieces) Clock(now int64) { s.wall = now }

// Broken is why some piece could not be read: what the present call did is worth
// nothing then. It is an Error.
func (s *Pieces) Broken() error { return s.err }

// Refused is what the present call tried to do that cannot be, nil if nothing.
func (s *Pieces) Refused() error { return s.refused }

func (s *Pieces) refuse(err error) {
	if s.refused == nil {
		s.refused = err
	}
}

// Revoke puts everything back as it was at Begin.
func (s *Pieces) Revoke() {
	for _, c := range slices.Backward(s.journal) {
		if !c.existed {
			s.Undo(c.row)
			continue
		}
		c.row.Value, c.row.Time, c.row.Deleted = c.value, c.time, false
		s.Touch(c.row)
	}
	s.journal, s.refused = s.journal[:0], nil
}

// End ends the use of pieces, and returns the error that kept some from being
// read.
func (s *Pieces) End() error {
	clear(s.journal)
	s.journal, s.active = s.journal[:0], false
	return s.err
}

// fail notes an error, which ends the task.
func (s *Pieces) fail(err error) {
	if s.err != nil {
		return
	}
	var failed *Error
	if !errors.As(err, &failed) {
		err = s.part.fail("read a row", err)
	}
	s.err = err
}

// rowKey is the key of a row of a piece for the present key, good until the next
// call.
func (p *piece) rowKey(rest string) []byte {
	if p.store == nil || !p.store.active {
		panic(fmt.Sprintf("state %s is used outside of Process and of timers, or after its task has ended", p.name))
	}
	s, key := p.store, p.store.key
	if p.task {
		key = noKey
	} else if s.keyless {
		panic(fmt.Sprintf("state %s is kept for each key, and there is none here: neither schedules nor records without a key have one; "+
			"what they are to use, declare as a TaskMap", p.name))
	}
	s.rowKeys = append(append(append(s.rowKeys[:0], p.name...), 0), key...)
	s.rowKeys = append(s.rowKeys, rest...)
	return s.rowKeys
}

// noKey is in the row keys of the task's own pieces: the length of a key.
var noKey = []byte{0}

// get returns a row of the piece that has not expired, nil if there is none.
func (p *piece) get(rest string) *Row[cell] {
	key := p.rowKey(rest)
	r, err := p.store.Get(key)
	if err != nil {
		p.store.fail(err)
		return nil
	}
	if r == nil || p.expired(r) {
		return nil
	}
	return r
}

func (p *piece) expired(r *Row[cell]) bool { return p.ttl > 0 && later(r.Time, p.ttl) <= p.store.now }

// put replaces a row's value.
func (p *piece) put(rest string, c cell) {
	p.change(rest, func(r *Row[cell], existed bool) {
		if r.Value = c; !existed || p.expired(r) || r.Time < p.store.time {
			r.Time = p.store.time
		}
	})
}

// change changes a row, or makes one.
func (p *piece) change(rest string, f func(r *Row[cell], existed bool)) {
	key, s := p.rowKey(rest), p.store
	r, existed, err := s.Upsert(key)
	if err != nil {
		s.fail(err)
		return
	}
	s.changing(r, existed)
	f(r, existed)
	s.Touch(r)
}

// remove deletes a row.
func (p *piece) remove(rest string) {
	key := p.rowKey(rest)
	r, err := p.store.Get(key)
	if err != nil {
		p.store.fail(err)
	}
	if r != nil {
		p.store.changing(r, true)
		p.store.Remove(r)
	}
}

func (s *Pieces) note(r *Row[cell], existed bool) {
	if s.journaled {
		s.journal = append(s.journal, change{r, r.Value, r.Time, existed})
	}
}

// splitPiece takes a row key apart: what the rows of one key and piece begin with,
// and the rest.
func splitPiece(rowKey string) (name, prefix, rest string, err error) {
	name, after, ok := strings.Cut(rowKey, "\x00")
	size, n := binary.Uvarint([]byte(after[:min(len(after), binary.MaxVarintLen64)]))
	if !ok || n <= 0 || size > uint64(len(after)-n) {
		return "", "", "", fmt.Errorf("row key %q names no piece of state", rowKey)
	}
	begin := len(name) + 1 + n + int(size)
	return name, rowKey[:begin], rowKey[begin:], nil
}

// PieceKey returns the encoded key that a row belongs to.
func PieceKey(rowKey string) string {
	_, prefix, _, err := splitPiece(rowKey)
	if err != nil {
		return ""
	}
	_, after, _ := strings.Cut(prefix, "\x00")
	_, n := binary.Uvarint([]byte(after))
	return after[n:]
}

// loaded gives a row that was read from Pebble its type.
func (s *Pieces) loaded(r *Row[cell]) error {
	name, _, rest, err := splitPiece(r.key)
	if err != nil {
		return s.part.fail("read a row", err)
	}
	d := s.declared[name]
	if d == nil {
		return nil
	}
	if r.Value, err = d.decode(rest, []byte(r.Value.(raw))); err != nil {
		return s.part.fail(fmt.Sprintf("decode the row of key %q", r.key), err)
	}
	return nil
}

// entered and left keep account of what is in the cache of lists and maps.
func (s *Pieces) entered(r *Row[cell]) {
	name, prefix, _, err := splitPiece(r.key)
	if d := s.declared[name]; err != nil || d == nil || !isGroup(d) {
		return
	}
	if s.groups[prefix] == nil {
		s.groups[prefix] = &sorted[cell]{}
	}
	s.groups[prefix].add(r)
}

func (s *Pieces) left(r *Row[cell]) {
	_, prefix, _, _ := splitPiece(r.key)
	if g := s.groups[prefix]; g != nil {
		if g.remove(r); g.isEmpty() {
			delete(s.groups, prefix)
		}
	}
}

func isGroup(d Declared) bool {
	switch d.base().Kind {
	case "list", "map", "task-map", "series":
		return true
	}
	return false
}

// Each calls f with the encoded key and the value of every row of a piece, or of
// all pieces if it has no name, in the order of row keys, until it returns
// false: with each entry of a list or map, and with the time of a timer.
func (s *Pieces) Each(piece string, f func(key string, value any) bool) error {
	return s.Entries(piece, func(key string, _, value any) bool { return f(key, value) })
}

// Entries is Each for maps of the task too: own is the key of the entry there, else nil.
func (s *Pieces) Entries(piece string, f func(key string, own, value any) bool) error {
	var bad error
	err := s.All(func(rowKey string, r *Row[cell]) bool {
		name, _, rest, err := splitPiece(rowKey)
		d, c := s.declared[name], r.Value
		if untyped, ok := c.(raw); ok && d != nil && err == nil {
			c, err = d.decode(rest, []byte(untyped))
		}
		if err != nil {
			bad = s.part.fail("read a row", err)
			return false
		}
		isLength := d != nil && d.base().Kind == "list" && rest == ""
		if isLength || piece != "" && piece != name {
			return true
		}
		var own any
		if m, ok := d.(interface {
			entryKey(rest string) (any, error)
		}); ok && d.base().task {
			if own, err = m.entryKey(rest); err != nil {
				bad = s.part.fail("read a row", err)
				return false
			}
		}
		return f(PieceKey(rowKey), own, c.shown())
	})
	return errors.Join(err, bad)
}

// successor is the least string that is greater than all that begin with s.
func successor(s string) string {
	b := []byte(s)
	for n := len(b); n > 0; n-- {
		if b[n-1]++; b[n-1] != 0 {
			return string(b[:n])
		}
	}
	return ""
}

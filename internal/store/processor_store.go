package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Processing is the value of Descriptor.Kind for the state store of a custom processor, which holds its values, lists,
// maps and timers.
const Processing = "processor"

// A Piece is the schema of one state variable of a user-defined processor: the variable's kind (such as value, list,
// map or timer) and how its data is serialized.
type Piece struct {
	Kind     string // value, list, map, series, timer or wall-timer; task-map, schedule or wall-schedule
	Encoding string // encoding of the values and, for maps, of the keys
	TTL      int64  // in ms; 0 is unlimited; may change between runs
	Gone     bool   // declared in an earlier run, but not in the latest one
}

// A Declared is a state variable of a processor: a *Value, *List, *Map, *Series or *Timer.
type Declared interface {
	base() *variable
	// decode decodes the value of the row with the given key suffix.
	decode(suffix string, raw []byte) (cell, error)
}

// A variable holds the fields common to all state variables.
type variable struct {
	piece      Piece
	name       string
	ttl        int64     // ms
	taskScoped bool      // shared by all keys of the task
	store      *Pieces   // nil until the store is opened
	count      *keyCount // nil unless it was passed to Count
}

func newVariable(name, kind, encoding string, ttl time.Duration) variable {
	ms := ttl.Milliseconds()
	return variable{piece: Piece{Kind: kind, Encoding: encoding, TTL: ms}, name: name, ttl: ms}
}

func (p *variable) base() *variable { return p }

// Name returns the name under which the processor state variable d was declared, and a [Piece] holding the variable's
// kind (such as value, list or map) and serialization format.
func Name(d Declared) (string, Piece) { return d.base().name, d.base().piece }

// OfTask reports whether a state variable is shared by the whole task instead of being scoped to a key.
func OfTask(d Declared) bool { return d.base().taskScoped }

// A cell is the value of a row. Cells are replaced instead of modified, so that a failed call can be rolled back.
type cell interface {
	encode(dst []byte) ([]byte, error)
	// deadline returns the deadline of a row written at the given event time, in ms.
	deadline(written int64) (Deadline, bool)
	// inspect returns the value for tests and consistency checks.
	inspect() any
	// heapSize estimates the memory of the cell, without the timer or serde that it shares with other cells.
	heapSize() int
}

// cellSerde encodes cells. It decodes to a rawCell, because the type depends on the row key.
type cellSerde struct{}

func (cellSerde) Append(dst []byte, c cell) ([]byte, error) { return c.encode(dst) }
func (cellSerde) Decode(src []byte) (cell, error)           { return rawCell(src), nil }

// A rawCell is a value that is not decoded yet, or whose variable is no longer declared.
type rawCell string

func (r rawCell) encode(dst []byte) ([]byte, error) { return append(dst, r...), nil }
func (r rawCell) inspect() any                      { return []byte(r) }
func (r rawCell) heapSize() int                     { return int(unsafe.Sizeof(r)) + len(r) }
func (rawCell) deadline(int64) (Deadline, bool)     { return Deadline{}, false }

// Pieces is the state store of a user-defined processor. It holds all of the processor's state variables: values,
// lists, maps and timers.
//
// A row key consists of the variable name, a zero byte, the record key prefixed with its uvarint length, and a suffix
// that identifies the list element or map entry.
//
// A timer is a row too, which is deleted in the transaction that has the output of its callback. Each invocation of the processor can
// keep an undo log; see [Pieces.Revoke]. A scan of a map or a list steps over deleted entries until Pebble has compacted them.
type Pieces struct {
	*KeyValue[cell]
	declared map[string]Declared
	groups   map[string]*sortedRows // cached rows of lists and maps, by row key prefix

	counted     []*variable         // see Count
	callHeaders *[]kgo.RecordHeader // see UseHeaders
	deferred    int                 // number of timers that a bounded run left for the next run
	usage       Usage
	clearRows   int // the most rows that clearing a collection loads from Pebble

	// State of the current processor call.
	active    bool
	firing    *Timer // the timer whose callback is running, or nil
	firedAt   int64  // ms
	wall      int64  // wall-clock time, ms
	ending    bool   // a bounded run has reached the end of its input
	rejected  error  // first invalid state operation of the call
	key       []byte // uvarint(len(key)) ‖ key
	keyless   bool   // the call has no key
	time      int64  // event time, ms
	now       int64  // watermark for TTL checks
	journal   []undoEntry
	scans     []*scan // iterations in progress
	journaled bool
	err       error
	rowKeys   []byte // scratch

	clearedInCall []string // the prefixes that the call has added to keyValue.cleared
}

// An undoEntry is the state of a row before the current call changed it.
type undoEntry struct {
	row     *Row[cell]
	value   cell
	time    int64
	existed bool
}

// OpenPieces opens the state store of a custom processor on partition p, which must already be restored from its
// changelog. log receives the store's changes. declared lists the processor's state variables (values, lists, maps and
// timers), which then read and write this store.
func OpenPieces(p *Partition, log Changelog, declared []Declared) (*Pieces, error) {
	kv, err := OpenKeyValue[cell](p, log, cellSerde{})
	if err != nil {
		return nil, err
	}
	p.view.enable(RowsByPiece(p.desc.Pieces), func() Progress { return Progress{} })
	s := &Pieces{KeyValue: kv, declared: map[string]Declared{}, groups: map[string]*sortedRows{}, clearRows: maxScanRows}
	s.kv.cleared = clearedCollections{}
	p.view.cleared = s.kv.cleared
	for _, d := range declared {
		d.base().store = s
		s.declared[d.base().name] = d
		if d.base().count != nil {
			if err := s.countKeys(d.base()); err != nil {
				return nil, err
			}
		}
	}
	s.usage.Uncanceled = len(s.TimersOf(WallTime, false))
	s.kv.onLoad, s.kv.onCache, s.kv.onUncache = s.decodeLoaded, s.addToGroup, s.removeFromGroup
	return s, s.kv.enableDeadlines(func(r *rowBase) (Deadline, bool) { return typedRow[cell](r).Value.deadline(r.Time) })
}

// Join binds the processor state variable d to this store, so that d's methods read and write the store. Use Join for a
// second handle to a variable: one with the same name must already have been passed to [OpenPieces].
func (s *Pieces) Join(d Declared) { d.base().store = s }

// Begin prepares the store for one invocation of a processor, which lasts until [Pieces.End].
//
// key is the encoded record key whose state is accessed; if it is nil, only state shared by the whole task may be used.
// time is the record's event time, and now is the watermark against which TTLs are checked, both in Unix milliseconds.
// If revocable is true, [Pieces.Revoke] can roll back the invocation's changes.
func (s *Pieces) Begin(key []byte, time, now int64, revocable bool) {
	s.firing, s.rejected, s.scans = nil, nil, s.scans[:0]
	s.key = append(binary.AppendUvarint(s.key[:0], uint64(len(key))), key...)
	s.time, s.now, s.active, s.journaled, s.keyless = time, now, true, revocable, key == nil
	for _, p := range s.counted {
		p.count.before = p.count.keys
	}
}

// Clock sets the store's current wall-clock time to now, in Unix milliseconds. The store does not read the system
// clock, so call Clock before invoking the processor. A periodic wall-clock timer started by the processor first fires
// at the next multiple of its period after now.
func (s *Pieces) Clock(now int64) { s.wall = now }

// Broken returns an [*Error] if the store failed to read state, and nil otherwise. State accessors such as [Value.Get]
// return no errors, so check Broken after running a processor callback, and discard the callback's results on failure.
func (s *Pieces) Broken() error { return s.err }

// Refused returns the first error caused by invalid use of state, such as a map key that cannot be encoded, since
// [Pieces.Begin] started the current processor invocation. It returns nil if there was none.
func (s *Pieces) Refused() error { return s.rejected }

func (s *Pieces) reject(err error) {
	if s.rejected == nil {
		s.rejected = err
	}
}

// HasChanges reports whether the current invocation, which must be revocable, has changed any state.
func (s *Pieces) HasChanges() bool { return len(s.journal) > 0 }

// Revoke rolls back the state changes of the current processor invocation, which must have been started by
// [Pieces.Begin] with revocable set to true.
func (s *Pieces) Revoke() {
	for _, c := range slices.Backward(s.journal) {
		if !c.existed {
			s.Undo(c.row)
			continue
		}
		c.row.Value, c.row.Time, c.row.Deleted = c.value, c.time, false
		s.Touch(c.row)
	}
	for _, prefix := range s.clearedInCall {
		delete(s.kv.cleared, prefix)
	}
	s.journal, s.rejected, s.clearedInCall = s.journal[:0], nil, nil
	for _, p := range s.counted {
		p.count.keys = p.count.before
	}
}

// End finishes the processor call started by Begin, and returns the first state read error, if any.
func (s *Pieces) End() error {
	const maxRetained = 4096 // entries; clearing a collection adds one for each cached row
	clear(s.journal)
	if cap(s.journal) > maxRetained {
		s.journal = nil
	}
	s.journal, s.active, s.clearedInCall = s.journal[:0], false, nil
	return s.err
}

// fail records an error that stops the task.
func (s *Pieces) fail(err error) {
	if s.err != nil {
		return
	}
	var failed *Error
	if !errors.As(err, &failed) {
		err = s.wb.part.fail("read a row", err)
	}
	s.err = err
}

// rowKey returns the variable's row key for the current key and a suffix. The result is valid until the next call.
func (p *variable) rowKey(suffix string) []byte {
	if p.store == nil || !p.store.active {
		panic(fmt.Sprintf("state %s is used outside of Process or a timer callback, or after its task has closed", p.name))
	}
	s, key := p.store, p.store.key
	if p.taskScoped {
		key = noKey
	} else if s.keyless {
		panic(fmt.Sprintf("state %s is scoped to a key, but schedules and keyless records have no key; declare it as a TaskMap "+
			"to use it there", p.name))
	}
	s.rowKeys = append(append(append(s.rowKeys[:0], p.name...), 0), key...)
	s.rowKeys = append(s.rowKeys, suffix...)
	return s.rowKeys
}

// noKey is the zero key length that task-scoped variables have in their row keys.
var noKey = []byte{0}

// get returns a row of the variable, or nil if it is missing or expired.
func (p *variable) get(suffix string) *Row[cell] {
	key := p.rowKey(suffix)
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

func (p *variable) expired(r *Row[cell]) bool {
	return p.ttl > 0 && saturatingAdd(r.Time, p.ttl) <= p.store.now
}

// put replaces a row's value.
func (p *variable) put(suffix string, c cell) {
	p.update(suffix, func(r *Row[cell], existed bool) {
		if r.Value = c; !existed || p.expired(r) || r.Time < p.store.time {
			r.Time = p.store.time
		}
	})
}

// update applies f to a row, creating the row if necessary.
func (p *variable) update(suffix string, f func(r *Row[cell], existed bool)) {
	key, s := p.rowKey(suffix), p.store
	if err := s.deleteIfHidden(key); err != nil {
		s.fail(err)
		return
	}
	r, existed, err := s.Upsert(key)
	if err != nil {
		s.fail(err)
		return
	}
	s.beforeChange(r, existed)
	if p.count != nil && !existed {
		p.count.keys++
	}
	if p.taskScoped {
		s.usage.TaskWrites++
	}
	f(r, existed)
	s.Touch(r)
}

// remove deletes a row.
func (p *variable) remove(suffix string) {
	key := p.rowKey(suffix)
	r, err := p.store.Get(key)
	if err != nil {
		p.store.fail(err)
	}
	if r != nil {
		p.store.beforeChange(r, true)
		p.store.Remove(r)
		if p.count != nil {
			p.count.keys--
		}
	}
}

func (s *Pieces) logUndo(r *Row[cell], existed bool) {
	if s.journaled {
		s.journal = append(s.journal, undoEntry{r, r.Value, r.Time, existed})
	}
}

// splitVariableKey parses a row key. prefix is the part shared by all rows of one variable and record key.
func splitVariableKey(rowKey string) (name, prefix, suffix string, err error) {
	name, after, ok := strings.Cut(rowKey, "\x00")
	size, n := binary.Uvarint([]byte(after[:min(len(after), binary.MaxVarintLen64)]))
	if !ok || n <= 0 || size > uint64(len(after)-n) {
		return "", "", "", fmt.Errorf("malformed processor state row key %q", rowKey)
	}
	begin := len(name) + 1 + n + int(size)
	return name, rowKey[:begin], rowKey[begin:], nil
}

// PieceKey extracts the encoded record key from a row key of a processor's store. It returns "" if the row key is
// malformed.
func PieceKey(rowKey string) string {
	_, prefix, _, err := splitVariableKey(rowKey)
	if err != nil {
		return ""
	}
	_, after, _ := strings.Cut(prefix, "\x00")
	_, n := binary.Uvarint([]byte(after))
	return after[n:]
}

// decodeLoaded decodes a row read from Pebble with the serde of its variable.
func (s *Pieces) decodeLoaded(base *rowBase) error {
	r := typedRow[cell](base)
	name, _, suffix, err := splitVariableKey(r.key)
	if err != nil {
		return s.wb.part.fail("read a row", err)
	}
	d := s.declared[name]
	if d == nil {
		return nil
	}
	if r.Value, err = d.decode(suffix, []byte(r.Value.(rawCell))); err != nil {
		return s.wb.part.undecodable(r.key, err)
	}
	return nil
}

// addToGroup adds a newly cached list or map row to s.groups.
func (s *Pieces) addToGroup(r *rowBase) {
	name, prefix, _, err := splitVariableKey(r.key)
	if d := s.declared[name]; err != nil || d == nil || !isCollection(d) {
		return
	}
	if s.groups[prefix] == nil {
		s.groups[prefix] = &sortedRows{}
	}
	s.groups[prefix].add(r)
}

func (s *Pieces) removeFromGroup(r *rowBase) {
	_, prefix, _, _ := splitVariableKey(r.key)
	if g := s.groups[prefix]; g != nil {
		if g.remove(r); g.isEmpty() {
			delete(s.groups, prefix)
		}
	}
}

func isCollection(d Declared) bool {
	switch d.base().piece.Kind {
	case "list", "map", "task-map", "series":
		return true
	}
	return false
}

// Each calls f for every stored entry of the processor state variable varName, in storage order, until f returns false.
// An empty varName selects all variables.
//
// f receives the encoded record key and the decoded value. It is called once per list element or map entry. For a
// timer, the value is the firing time.
func (s *Pieces) Each(varName string, f func(key string, value any) bool) error {
	return s.Entries(varName, func(key string, _, value any) bool { return f(key, value) })
}

// Entries calls f for every stored entry of the processor state variable varName, or of all variables if varName is
// empty, until f returns false.
//
// f receives the encoded record key and the decoded value. For a map shared by the whole task, own is the entry's map
// key; for per-key state, own is nil.
func (s *Pieces) Entries(varName string, f func(key string, own, value any) bool) error {
	var bad error
	err := s.All(func(rowKey string, r *Row[cell]) bool {
		name, _, suffix, err := splitVariableKey(rowKey)
		d, c := s.declared[name], r.Value
		if untyped, ok := c.(rawCell); ok && d != nil && err == nil {
			c, err = d.decode(suffix, []byte(untyped))
		}
		if err != nil {
			bad = s.wb.part.fail("read a row", err)
			return false
		}
		isLength := d != nil && d.base().piece.Kind == "list" && suffix == ""
		if isLength || varName != "" && varName != name {
			return true
		}
		var own any
		if m, ok := d.(interface {
			entryKey(suffix string) (any, error)
		}); ok && d.base().taskScoped {
			if own, err = m.entryKey(suffix); err != nil {
				bad = s.wb.part.fail("read a row", err)
				return false
			}
		}
		return f(PieceKey(rowKey), own, c.inspect())
	})
	return errors.Join(err, bad)
}

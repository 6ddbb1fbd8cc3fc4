package state

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/vmihailenco/msgpack/v5"
)

// A Descriptor says what a store holds. It is recorded beside the rows, so that
// a topology that no longer fits them is refused instead of misreading them.
type Descriptor struct {
	Name   string           // the operator's name
	Kind   string           // key-value, window, session, sliding, cumulative, join, processor or versioned
	Window string           // of window and session stores: the window, without its grace
	Key    string           // the encoding of keys
	Value  string           // the encoding of values
	Pieces map[string]Piece // of processors, by name. There may be more later.
	TTL    int64            // ms: how long rows are kept after they were last written; 0 for ever. It may change.
}

// GrowingKind is Descriptor.Kind of a Window that has a row for each step of
// cumulative windows.
const GrowingKind = "cumulative"

// Mismatch says how d differs from what was recorded, empty if it fits.
func (d Descriptor) Mismatch(recorded Descriptor) string {
	var diffs []string
	diff := func(what, is, was string) {
		if is != was {
			diffs = append(diffs, fmt.Sprintf("its %s is %q here and %q there", what, is, was))
		}
	}
	diff("kind", d.Kind, recorded.Kind)
	diff("window", d.Window, recorded.Window)
	diff("key encoding", d.Key, recorded.Key)
	diff("value encoding", d.Value, recorded.Value)
	for _, name := range slices.Sorted(maps.Keys(d.Pieces)) {
		if was, ok := recorded.Pieces[name]; ok {
			diff("kind of "+name, d.Pieces[name].Kind, was.Kind)
			diff("encoding of "+name, d.Pieces[name].Encoding, was.Encoding)
		}
	}
	return strings.Join(diffs, "; ")
}

// hasDeadlines reports whether rows are ever due.
func (d Descriptor) hasDeadlines() bool {
	return d.TTL > 0 || d.Kind == JoinKind || d.Kind == SlidingKind || len(d.Pieces) > 0
}

// deadline is when a row is due, as what is encoded says.
func (d Descriptor) deadline(key string, row []byte) (Deadline, bool, error) {
	ttl, clock := d.TTL, Expiry
	if name, _, ok := strings.Cut(key, "\x00"); ok && d.Kind == Processing {
		p := d.Pieces[name]
		switch ttl = p.TTL; p.Kind {
		case "timer", "schedule":
			clock = EventTime
		case "wall-timer", "wall-schedule":
			clock = WallTime
		}
	}
	if ttl == 0 && clock == Expiry {
		return Deadline{}, false, nil
	}
	r := decoder{b: row}
	r.begin()
	ms := r.varint()
	if d.Kind == Versions { // its rows have no headers
		return Deadline{Expiry, later(ms, ttl)}, d.TTL > 0 && r.byte()&isDeletion != 0, r.err
	}
	if clock != Expiry { // a timer's row has no headers
		return Deadline{clock, r.varint()}, true, r.err
	}
	return Deadline{Expiry, later(ms, ttl)}, true, r.err
}

// needsHints reports whether rows that were written under d lack hints that
// they are now to have.
func (d Descriptor) needsHints(recorded Descriptor) bool {
	for name, p := range d.Pieces {
		was, ok := recorded.Pieces[name]
		isTimer := strings.HasSuffix(p.Kind, "timer") || strings.HasSuffix(p.Kind, "schedule")
		if ok && (expiresSooner(p.TTL, was.TTL) || (p.TTL > 0 || isTimer) && was.Gone) {
			return true
		}
	}
	return expiresSooner(d.TTL, recorded.TTL)
}

// expiresSooner reports whether the time index written for the recorded TTL would find rows too late, or never.
func expiresSooner(ttl, recorded int64) bool { return ttl > 0 && (recorded == 0 || ttl < recorded) }

type storeMeta struct {
	ID         uint16
	Descriptor Descriptor
}

// storeKey is where the database records a store's descriptor.
func storeKey(name string) []byte { return append([]byte("s"), name...) }

func readStores(db *pebble.DB) (map[string]storeMeta, error) {
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: []byte("s"), UpperBound: []byte("t")})
	if err != nil {
		return nil, err
	}
	stores := map[string]storeMeta{}
	for it.First(); it.Valid(); it.Next() {
		var m storeMeta
		if err := msgpack.Unmarshal(it.Value(), &m); err != nil {
			return nil, errors.Join(fmt.Errorf("description of store %s: %w", it.Key()[1:], err), it.Close())
		}
		stores[m.Descriptor.Name] = m
	}
	return stores, it.Close()
}

// storeID returns the number that stands for the store in keys, and records a
// new store's description. The caller holds d.mu.
func (d *DB) storeID(desc Descriptor) (uint16, error) {
	if m, ok := d.stores[desc.Name]; ok {
		if diff := desc.Mismatch(m.Descriptor); diff != "" {
			return 0, fmt.Errorf("store %s does not fit the state directory: %s; "+
				"give the operator another name, or reset the application", desc.Name, diff)
		}
		return m.ID, d.changed(m, desc)
	}
	m := storeMeta{ID: uint16(len(d.stores) + 1), Descriptor: desc}
	return m.ID, d.record(m)
}

// changed records what is new in the description of a store that fits.
func (d *DB) changed(m storeMeta, desc Descriptor) error {
	lacking := desc.needsHints(m.Descriptor)
	desc.Pieces = maps.Clone(desc.Pieces)
	for name, p := range m.Descriptor.Pieces {
		if _, ok := desc.Pieces[name]; !ok && desc.Pieces != nil {
			p.Gone = true
			desc.Pieces[name] = p
		}
	}
	if reflect.DeepEqual(m.Descriptor, desc) {
		return nil
	}
	if lacking { // the rows are restored from the changelog, with hints
		err := d.write(func(b writes) error { return b.DeleteRange(storePrefix(m.ID), storePrefix(m.ID+1), nil) })
		if err != nil {
			return fmt.Errorf("store %s: %w", desc.Name, err)
		}
	}
	return d.record(storeMeta{m.ID, desc})
}

// record keeps the description of a store. The caller holds d.mu.
func (d *DB) record(m storeMeta) error {
	desc := m.Descriptor
	v, err := msgpack.Marshal(&m)
	if err != nil {
		return err
	}
	if err := d.write(func(b writes) error { return b.Set(storeKey(desc.Name), v, nil) }); err != nil {
		return fmt.Errorf("store %s: %w", desc.Name, err)
	}
	d.stores[desc.Name] = m
	return nil
}

// write writes what fill puts into a batch.
func (d *DB) write(fill func(writes) error) error {
	b := pebbleOf(d).NewBatch()
	if err := fill(b); err != nil {
		return errors.Join(err, b.Close())
	}
	return d.health.commit(b)
}

// A Position is how far along its changelog partition the rows in Pebble are.
type Position struct {
	Offset int64 // every change before it has been written
	Wall   int64 // ms since the epoch: when the commit it stands for was made
	// Log says which changelog: the id of its topic. It is set by whoever writes
	// the position, as Partition.Follow has said.
	Log [16]byte
}

func (p Position) encode() []byte {
	b := binary.BigEndian.AppendUint64(nil, uint64(p.Offset))
	return append(binary.BigEndian.AppendUint64(b, uint64(p.Wall)), p.Log[:]...)
}

func decodePosition(b []byte) (Position, error) {
	if len(b) != 16 && len(b) != 32 {
		return Position{}, fmt.Errorf("recorded position has %d bytes, want 32", len(b))
	}
	p := Position{Offset: int64(binary.BigEndian.Uint64(b)), Wall: int64(binary.BigEndian.Uint64(b[8:]))}
	copy(p.Log[:], b[16:]) // the first versions did not say it: such rows are restored
	return p, nil
}

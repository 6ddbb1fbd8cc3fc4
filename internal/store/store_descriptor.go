package store

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/store/rowcodec"
)

// A Descriptor describes the kind and encoding of a state store. It is saved with the rows, so that an incompatible
// topology is rejected instead of misreading them.
type Descriptor struct {
	Name   string           // the operator's name
	Kind   string           // key-value, window, session, sliding, cumulative, join, processor or versioned
	Window string           // window and session stores: the window definition, without the grace period
	Key    string           // the encoding of keys
	Value  string           // the encoding of values
	Pieces map[string]Piece // processor stores: state variables by name; more may be added later
	TTL    int64            // retention after the last write, in ms; 0 is unlimited; may change between runs
}

// GrowingKind is the value of Descriptor.Kind for a state store of cumulative windows, which share a start time and
// grow by a fixed step. The store has one row per step.
const GrowingKind = "cumulative"

// Mismatch compares d, the current definition of a state store, with recorded, the definition saved with its data. It
// returns a description of the incompatible differences, such as a changed key encoding, or "" if there are none.
func (d Descriptor) Mismatch(recorded Descriptor) string {
	var diffs []string
	diff := func(what, is, was string) {
		if is != was {
			diffs = append(diffs, fmt.Sprintf("%s is now %q but was %q", what, is, was))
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

// hasDeadlines reports whether the store's rows can have deadlines.
func (d Descriptor) hasDeadlines() bool {
	return d.TTL > 0 || d.Kind == JoinKind || d.Kind == SlidingKind || len(d.Pieces) > 0
}

// deadline extracts the deadline from an encoded row.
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
	r := rowcodec.Decoder{Rest: row}
	r.Begin()
	ms := r.Varint()
	if d.Kind == Versions { // versioned rows have no headers
		return Deadline{Expiry, saturatingAdd(ms, ttl)}, d.TTL > 0 && r.Byte()&isDeletion != 0, r.Err
	}
	if clock != Expiry { // a timer's row has no headers
		return Deadline{clock, r.Varint()}, true, r.Err
	}
	return Deadline{Expiry, saturatingAdd(ms, ttl)}, true, r.Err
}

// needsReindex reports whether rows written under the recorded descriptor lack time index entries that d requires.
func (d Descriptor) needsReindex(recorded Descriptor) bool {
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

// storeKey returns the Pebble key of a store's descriptor.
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
			return nil, errors.Join(fmt.Errorf("cannot decode the descriptor of store %s: %w", it.Key()[1:], err), it.Close())
		}
		stores[m.Descriptor.Name] = m
	}
	return stores, it.Close()
}

// storeID returns the store's ID for key prefixes, and saves the descriptor of a new store. The caller holds d.mu.
func (d *DB) storeID(desc Descriptor) (uint16, error) {
	if m, ok := d.stores[desc.Name]; ok {
		if desc.Mismatch(m.Descriptor) != "" {
			return 0, incompatibleError(desc, m.Descriptor)
		}
		return m.ID, d.updateDescriptor(m, desc)
	}
	m := storeMeta{ID: uint16(len(d.stores) + 1), Descriptor: desc}
	return m.ID, d.saveDescriptor(m)
}

// updateDescriptor saves compatible changes to a store's descriptor. The caller holds d.mu.
func (d *DB) updateDescriptor(m storeMeta, desc Descriptor) error {
	reindex := desc.needsReindex(m.Descriptor)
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
	if reindex { // force a restore from the changelog, which rebuilds the index
		if err := d.clearStore(m.ID); err != nil {
			return fmt.Errorf("cannot delete the local data of store %s to rebuild its index: %w", desc.Name, err)
		}
	}
	return d.saveDescriptor(storeMeta{m.ID, desc})
}

// saveDescriptor writes a store's descriptor to Pebble. The caller holds d.mu.
func (d *DB) saveDescriptor(m storeMeta) error {
	desc := m.Descriptor
	v, err := msgpack.Marshal(&m)
	if err != nil {
		return err
	}
	if err := d.write(func(b pebbleBatch) error { return b.Set(storeKey(desc.Name), v, nil) }); err != nil {
		return fmt.Errorf("cannot save the definition of store %s: %w", desc.Name, err)
	}
	d.stores[desc.Name] = m
	return nil
}

// clearStore deletes all partitions of a store.
func (d *DB) clearStore(id uint16) error {
	err := d.write(func(b pebbleBatch) error { return b.DeleteRange(storePrefix(id), storePrefix(id+1), nil) })
	if err == nil {
		d.retireJoinFiles(storePrefix(id))
	}
	return err
}

// write commits a batch populated by fill.
func (d *DB) write(fill func(pebbleBatch) error) error {
	b := pebbleOf(d).NewBatch()
	if err := fill(b); err != nil {
		return errors.Join(err, b.Close())
	}
	return d.health.commit(b)
}

// Fit checks that the data on disk is compatible with desc, the current definition of a state store, and returns an
// error if not.
//
// log is the Kafka topic ID of the store's changelog. If the ID shows that the topic has been recreated, incompatible
// data is obsolete, so Fit deletes the data instead of failing.
func (d *DB) Fit(desc Descriptor, log [16]byte) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	m, ok := d.stores[desc.Name]
	if !ok || desc.Mismatch(m.Descriptor) == "" {
		return nil
	}
	ranges, err := d.rangesOf(desc.Name, m.ID)
	if err != nil {
		return err
	}
	for _, r := range ranges {
		if r.Position.Log == log || r.Position.Log == [16]byte{} {
			return incompatibleError(desc, m.Descriptor)
		}
	}
	if err := d.clearStore(m.ID); err != nil {
		return fmt.Errorf("cannot delete the obsolete local data of store %s: %w", desc.Name, err)
	}
	return d.saveDescriptor(storeMeta{m.ID, desc})
}

// incompatibleError returns the error for a descriptor that does not match the recorded one.
func incompatibleError(desc, recorded Descriptor) error {
	return mismatchError(fmt.Sprintf("store %s is incompatible with the state directory: %s"+remedy.List(
		"to keep the state, revert the change",
		`to keep it with a changed value type, declare Topology.Migrate and run "streamrun restore"`,
		"to start with empty state, rename the operator",
	), desc.Name, desc.Mismatch(recorded)))
}

type mismatchError string

func (e mismatchError) Error() string { return string(e) }

// IncompatibleState tells the engine that a restart cannot help.
func (mismatchError) IncompatibleState() {}

// Format is the data format that an application records for its changelog and repartition topics. Weir does not start on topics with a
// higher one. The later state formats of docs/reference/state-format.md are extensions of this one: each is written only where it is
// needed, and a reader that lacks it either ignores it or stops with an error. Offset metadata and watermark records have their own
// numbers.
const Format = 1

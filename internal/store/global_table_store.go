package store

import (
	"errors"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/vmihailenco/msgpack/v5"
)

// GlobalKind is the value of Descriptor.Kind for the store of a global table: a topic that every instance reads in
// full.
const GlobalKind = "global"

// A Global stores a global table: a topic that every instance reads in full. The topic serves as the changelog. Rows go
// directly to Pebble in the same batch as their offsets, so both are consistent after a crash. One goroutine writes;
// any number may read concurrently.
type Global struct {
	part *Partition
	rows atomic.Int64
}

// An Extent records how far a global table (a local copy of a whole topic) has read its source topic, so that reading
// can resume there.
type Extent struct {
	From string          // identifies the source and how it was read; rows from another source are invalid
	Next map[int32]int64 // by partition: the offset of the next record to read
	// Epochs holds the leader epoch of the last record read from each partition, where known.
	Epochs map[int32]int32
	Whole  int64 // when the reader was last caught up, in Unix milliseconds
	Rows   int64 // number of rows
}

// extentKey is the key of the Extent under positionKind.
const extentKey = "extent"

// OpenGlobal opens the global table (the full local copy) of topic for a single writer. The returned Extent holds the
// offsets read so far, and is empty for a new table. Global tables have their own namespace, so an operator may have
// the same name as the topic.
func (d *DB) OpenGlobal(topic string) (*Global, Extent, error) {
	part, err := d.Lease(Descriptor{Name: globalName(topic), Kind: GlobalKind}, 0)
	if err != nil {
		return nil, Extent{}, err
	}
	g := &Global{part: part}
	e := Extent{Next: map[int32]int64{}}
	_, err = g.read(positionKind, []byte(extentKey), func(v []byte) error { return msgpack.Unmarshal(v, &e) })
	if err != nil {
		part.Release()
		return nil, Extent{}, err
	}
	e.upgrade()
	g.rows.Store(e.Rows)
	return g, e, nil
}

func globalName(topic string) string { return "global/" + topic }

// Close gives up exclusive use of the global table, so that it can be opened again. Its rows stay on disk. Afterwards,
// only methods of the table's query [View] may be called.
func (g *Global) Close() { g.part.Release() }

// Rows returns the number of rows. It is safe for concurrent use.
func (g *Global) Rows() int64 { return g.rows.Load() }

// Write applies changes to the global table in order. In the same atomic batch it saves e, which holds the source topic
// offsets after those changes. The caller need not set e.Rows; Write computes the row count.
func (g *Global) Write(changes []Change, e Extent) error {
	b := g.part.newBatch()
	exists := make(map[string]bool, len(changes)) // by key, after the changes so far
	e.Rows = g.rows.Load()
	for _, c := range changes {
		existed, known := exists[c.Key]
		var err error
		if !known {
			existed, err = g.Get([]byte(c.Key), func([]byte) error { return nil })
		}
		if err != nil {
			return b.discard(err)
		}
		present := c.Value != nil
		exists[c.Key] = present
		switch {
		case present && !existed:
			e.Rows++
		case existed && !present:
			e.Rows--
		}
		if present {
			err = b.set(rowKind, c.Key, c.Value)
		} else {
			err = b.delete(rowKind, c.Key)
		}
		if err != nil {
			return b.discard(err)
		}
	}
	v, err := msgpack.Marshal(&e)
	if err == nil {
		err = b.set(positionKind, extentKey, v)
	}
	if err != nil {
		return b.discard(err)
	}
	if err := b.commit(&Position{Wall: e.Whole}); err != nil {
		return err
	}
	g.rows.Store(e.Rows)
	if g.part.view.current.Load() != nil {
		g.Show(e)
	}
	return nil
}

// Clear deletes all rows of the global table and its saved source topic offsets. Interactive queries cannot read the
// table until [Global.Show] is called.
func (g *Global) Clear() error {
	g.part.view.current.Store(nil)
	g.rows.Store(0)
	return g.part.Clear()
}

// Get calls f with the value of key, if it exists, and reports whether it does. f must not retain the bytes.
func (g *Global) Get(key []byte, f func([]byte) error) (bool, error) { return g.read(rowKind, key, f) }

func (g *Global) read(kind byte, key []byte, f func([]byte) error) (bool, error) {
	p := g.part
	at := append(append(append(make([]byte, 0, len(p.prefix)+1+len(key)), p.prefix...), kind), key...)
	v, closer, err := lookUp(p, at)
	if errors.Is(err, pebble.ErrNotFound) {
		return false, nil
	} else if err != nil {
		return false, p.storageError("read a row", err)
	}
	defer closer.Close()
	if err := f(v); err != nil {
		return true, p.undecodable(string(key), err)
	}
	return true, nil
}

// All calls f for every row in key order until f returns false. f must not retain its arguments.
func (g *Global) All(f func(key, row []byte) (bool, error)) error {
	return g.part.scan(rowKind, "", "", f)
}

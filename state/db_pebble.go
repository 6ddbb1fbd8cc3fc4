package state

import (
	"iter"

	"github.com/RaduBerinde/btreemap"
	"github.com/cockroachdb/pebble/v2"
)

// An engine is what a DB has of Pebble. Nothing that other packages see names a type of Pebble's that leads to its database:
// each of them would compile Pebble's generic code again, which takes more than a second.
type engine struct {
	pebble  *pebble.DB
	cache   *pebble.Cache
	lock    *pebble.Lock
	options *pebble.Options // its own
}

func engineOf(d *DB) *engine { return d.engine.(*engine) }

func pebbleOf(d *DB) *pebble.DB { return engineOf(d).pebble }

// writes is a *pebble.Batch.
type writes interface {
	Set(key, value []byte, _ *pebble.WriteOptions) error
	Delete(key []byte, _ *pebble.WriteOptions) error
	DeleteRange(start, end []byte, _ *pebble.WriteOptions) error
	Empty() bool
	Len() int
	Commit(*pebble.WriteOptions) error
	Close() error
}

// An iterator is a *pebble.Iterator.
type iterator interface {
	SeekGE(key []byte) bool
	SeekPrefixGE(key []byte) bool
	Next() bool
	Key() []byte
	ValueAndErr() ([]byte, error)
	Error() error
	Close() error
}

// A table is an *sstable.Writer.
type table interface {
	Set(key, value []byte) error
	Delete(key []byte) error
}

// A tree holds rows in the order of their keys.
type tree interface {
	Get(key string) (string, []byte, bool)
	ReplaceOrInsert(key string, row []byte) (string, []byte, bool)
	Delete(key string) (string, []byte, bool)
	Ascend(btreemap.LowerBound[string], btreemap.UpperBound[string]) iter.Seq2[string, []byte]
	Len() int
}

// clone copies a tree; what is changed later is copied then.
func clone(t tree) tree { return t.(*btreemap.BTreeMap[string, []byte]).Clone() }

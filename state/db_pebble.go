package state

import (
	"iter"

	"github.com/RaduBerinde/btreemap"
	"github.com/cockroachdb/pebble/v2"
)

// An engine holds the Pebble objects of a DB. No field or method reachable from an exported type may lead to
// *pebble.DB: every importing package would recompile Pebble's generic code, which takes over a second. The interfaces
// below exist for the same reason.
type engine struct {
	pebble  *pebble.DB
	cache   *pebble.Cache
	lock    *pebble.Lock
	options *pebble.Options
}

func engineOf(d *DB) *engine { return d.engine.(*engine) }

func pebbleOf(d *DB) *pebble.DB { return engineOf(d).pebble }

// A pebbleBatch is a *pebble.Batch.
type pebbleBatch interface {
	Set(key, value []byte, _ *pebble.WriteOptions) error
	Delete(key []byte, _ *pebble.WriteOptions) error
	DeleteRange(start, end []byte, _ *pebble.WriteOptions) error
	Empty() bool
	Len() int
	Commit(*pebble.WriteOptions) error
	Close() error
}

// A pebbleIterator is a *pebble.Iterator.
type pebbleIterator interface {
	SeekGE(key []byte) bool
	SeekPrefixGE(key []byte) bool
	Next() bool
	Key() []byte
	ValueAndErr() ([]byte, error)
	Error() error
	Close() error
}

// A tableWriter is an *sstable.Writer.
type tableWriter interface {
	Set(key, value []byte) error
	Delete(key []byte) error
}

// A rowTree is a B-tree of encoded rows, ordered by key.
type rowTree interface {
	Get(key string) (string, []byte, bool)
	ReplaceOrInsert(key string, row []byte) (string, []byte, bool)
	Delete(key string) (string, []byte, bool)
	Ascend(btreemap.LowerBound[string], btreemap.UpperBound[string]) iter.Seq2[string, []byte]
	Len() int
}

// cloneTree returns a copy-on-write clone of t.
func cloneTree(t rowTree) rowTree { return t.(*btreemap.BTreeMap[string, []byte]).Clone() }

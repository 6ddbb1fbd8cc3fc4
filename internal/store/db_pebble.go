package store

import (
	"iter"

	"github.com/RaduBerinde/btreemap"
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
)

// pebbleFormat is the format major version of every database. It also determines the format of sstables, including ingested
// ones. Pebble upgrades a directory irreversibly on open, so this must not follow the Pebble version in the application's
// go.mod: the application's previous binary could no longer open its state directory.
const pebbleFormat = pebble.FormatValueSeparation

// pebbleCompression returns the block compression. It is set explicitly because a newer Pebble may default to an algorithm
// that an older one cannot read.
func pebbleCompression() *sstable.CompressionProfile { return sstable.SnappyCompression }

// An engine holds the Pebble objects of a DB. No field or method reachable from an exported type may lead to
// *pebble.DB: every importing package would recompile Pebble's generic code, which takes over a second. The interfaces
// below exist for the same reason.
type engine struct {
	pebble  *pebble.DB
	cache   *pebble.Cache
	lock    *pebble.Lock
	options *pebble.Options

	scansOnly bool // see DB.OptimizeForScans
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

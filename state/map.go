package state

import (
	"iter"

	"github.com/weirstream/weir/internal/store"
)

// A Map is processor state that holds one map per record key. Declare it with stream.Operator.Map. Its methods access
// the map of the key being processed. A Map from stream.Operator.TaskMap is instead shared by all keys of a task. With a
// [TTL], each entry expires separately.
//
// Call its methods only from Process and timer callbacks. They return no errors: if a read fails, the task stops after
// the callback, and nothing from that callback is committed.
type Map[K, V any] store.Map[K, V]

// Get returns a copy of the value stored under map key k. If there is no such entry, it returns the zero value and
// false.
func (m *Map[K, V]) Get(k K) (v V, ok bool) { return (*store.Map[K, V])(m).Get(k) }

// Put stores a copy of v under map key k, replacing any previous value.
func (m *Map[K, V]) Put(k K, v V) { (*store.Map[K, V])(m).Put(k, v) }

// Delete removes the map entry with key k, if there is one.
func (m *Map[K, V]) Delete(k K) { (*store.Map[K, V])(m).Delete(k) }

// All yields the entries in encoded key order. It iterates over a snapshot, so the loop may modify the map. Use Range
// for a subset or for natural key order.
func (m *Map[K, V]) All() iter.Seq2[K, V] { return (*store.Map[K, V])(m).All() }

// Range starts a range query over the map's keys. The result covers all entries; narrow it with methods such as From
// and Before, then iterate with All.
func (m *Map[K, V]) Range() MapRange[K, V] { return MapRange[K, V]((*store.Map[K, V])(m).Range()) }

// Clear removes all entries.
func (m *Map[K, V]) Clear() { (*store.Map[K, V])(m).Clear() }

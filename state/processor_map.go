package state

import (
	"fmt"
	"iter"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/serde"
)

// A Map is a map for the key being processed or, by NewTaskMap, one for all. Each entry is a row of its own,
// and lives for its own time if it has one. As Value, it has no errors, and may
// be used in Process and in timers only.
type Map[K, V any] struct {
	piece
	key   serde.Serde[K]
	value serde.Serde[V]
	copy  *deepcopy.Func[V] // a pointer keeps the struct comparable
}

// NewMap declares a Map called name. Processors use Operator.Map, which also
// finds the serdes.
func NewMap[K, V any](name string, k serde.Serde[K], v serde.Serde[V], opts ...Option) *Map[K, V] {
	return &Map[K, V]{newPiece(name, "map", serde.Describe(k)+":"+serde.Describe(v), opts), k, v, new(deepcopy.ForStored[V](v))}
}

// NewTaskMap declares a Map that all keys of a task share. Processors use
// Operator.TaskMap.
func NewTaskMap[K, V any](name string, k serde.Serde[K], v serde.Serde[V], opts ...Option) *Map[K, V] {
	m := NewMap(name, k, v, opts...)
	m.Kind, m.task = "task-map", true
	return m
}

// Get returns the value of k, and whether there is one.
func (m *Map[K, V]) Get(k K) (v V, ok bool) {
	rest, ok := m.rest(k)
	if !ok {
		return v, false
	}
	if r := m.get(rest); r != nil {
		return m.copy.Of(valueOf[V](r)), true
	}
	return v, false
}

// Put stores v under k.
func (m *Map[K, V]) Put(k K, v V) {
	if rest, ok := m.rest(k); ok {
		m.put(rest, &content[V]{m.copy.Of(v), m.value, m.ttl})
	}
}

// Delete removes k.
func (m *Map[K, V]) Delete(k K) {
	if rest, ok := m.rest(k); ok {
		m.remove(rest)
	}
}

// All yields the entries in the order of their encoded keys, as they are when the
// loop begins: it may change the map. Range yields some of them, in the order of keys.
func (m *Map[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { m.each(m, whole, false, m.show(yield)) }
}

// show yields an entry.
func (m *Map[K, V]) show(yield func(K, V) bool) func(rest string, c cell) bool {
	return func(rest string, c cell) bool {
		k, err := decodeQuietly(m.key, []byte(rest))
		if err != nil {
			m.store.fail(fmt.Errorf("state %s: cannot decode the key %q of its own map: %w", m.name, rest, err))
			return false
		}
		return yield(k, m.copy.Of(c.(*content[V]).value))
	}
}

// Clear removes all entries.
func (m *Map[K, V]) Clear() {
	m.each(m, whole, false, func(rest string, _ cell) bool {
		m.remove(rest)
		return true
	})
}

// rest is what the row key of an entry ends with.
func (m *Map[K, V]) rest(k K) (string, bool) {
	b, err := m.key.Append(nil, k)
	if err != nil {
		m.store.refuse(fmt.Errorf("map %s: cannot encode a key: %w", m.name, err))
	}
	return string(b), err == nil
}

func (m *Map[K, V]) entryKey(rest string) (any, error) { return decodeQuietly(m.key, []byte(rest)) }

func (m *Map[K, V]) decode(_ string, raw []byte) (cell, error) {
	return decodeContent(raw, m.value, m.ttl)
}

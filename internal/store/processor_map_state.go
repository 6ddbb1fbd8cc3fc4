package store

import (
	"fmt"
	"iter"
	"time"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/serde"
)

// A Map implements state.Map.
type Map[K, V any] struct {
	variable
	key   serde.Serde[K]
	value serde.Serde[V]
	copy  *deepcopy.Func[V] // a pointer keeps the struct comparable
}

// NewMap creates a state variable that holds one map per record key. name identifies its stored data and must be unique
// within the processor. k and v serialize the map's keys and values, and ttl is 0 if they never expire.
func NewMap[K, V any](name string, k serde.Serde[K], v serde.Serde[V], ttl time.Duration) *Map[K, V] {
	return &Map[K, V]{newVariable(name, "map", serde.Describe(k)+":"+serde.Describe(v), ttl), k, v, new(deepcopy.ForStored[V](v))}
}

// NewTaskMap creates a state variable that holds a single map shared by all record keys of a task (one input
// partition). name identifies its stored data and must be unique within the processor. k and v serialize the map's keys
// and values, and ttl is 0 if they never expire.
func NewTaskMap[K, V any](name string, k serde.Serde[K], v serde.Serde[V], ttl time.Duration) *Map[K, V] {
	m := NewMap(name, k, v, ttl)
	m.piece.Kind, m.taskScoped = "task-map", true
	return m
}

// Get returns a copy of the value stored under map key k. If there is no such entry, it returns the zero value and
// false.
func (m *Map[K, V]) Get(k K) (v V, ok bool) {
	suffix, ok := m.keySuffix(k)
	if !ok {
		return v, false
	}
	if r := m.get(suffix); r != nil {
		return m.copy.Of(valueOf[V](r)), true
	}
	return v, false
}

// Put stores a copy of v under map key k, replacing any previous value.
func (m *Map[K, V]) Put(k K, v V) {
	if suffix, ok := m.keySuffix(k); ok {
		m.put(suffix, &valueCell[V]{m.copy.Of(v), m.value, m.ttl})
	}
}

// Delete removes the map entry with key k, if there is one.
func (m *Map[K, V]) Delete(k K) {
	if suffix, ok := m.keySuffix(k); ok {
		m.remove(suffix)
	}
}

// All yields the entries in encoded key order. It iterates over a snapshot, so the loop may modify the map. Use Range
// for a subset or for natural key order.
func (m *Map[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { m.each(m, fullRange, false, m.visitor(yield)) }
}

// visitor adapts yield to a scan callback that decodes the key and copies the value.
func (m *Map[K, V]) visitor(yield func(K, V) bool) func(suffix string, c cell) bool {
	return func(suffix string, c cell) bool {
		k, err := safeDecode(m.key, []byte(suffix))
		if err != nil {
			m.store.fail(fmt.Errorf("state %s: cannot decode map key %q: %w", m.name, suffix, err))
			return false
		}
		return yield(k, m.copy.Of(c.(*valueCell[V]).value))
	}
}

// Clear removes all entries.
func (m *Map[K, V]) Clear() { m.clear() }

// keySuffix encodes k as a row key suffix. On error it fails the current call and returns false.
func (m *Map[K, V]) keySuffix(k K) (string, bool) {
	b, err := m.key.Append(nil, k)
	if err != nil {
		m.store.reject(fmt.Errorf("map %s: cannot encode a key: %w", m.name, err))
	}
	return string(b), err == nil
}

func (m *Map[K, V]) entryKey(suffix string) (any, error) { return safeDecode(m.key, []byte(suffix)) }

func (m *Map[K, V]) decode(_ string, raw []byte) (cell, error) {
	return decodeValueCell(raw, m.value, m.ttl)
}

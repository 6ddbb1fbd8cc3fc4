package access

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"sync"
	"unsafe"
)

// Cursors is a pool of cursors for one map type.
type Cursors struct{ pool sync.Pool }

// NewCursors returns a pool for the map type t.
func NewCursors(t reflect.Type) *Cursors {
	return &Cursors{sync.Pool{New: func() any {
		key, elem := reflect.New(t.Key()), reflect.New(t.Elem())
		return &Cursor{Key: key.UnsafePointer(), Elem: elem.UnsafePointer(), key: key.Elem(), elem: elem.Elem()}
	}}}
}

// A Cursor holds one entry of a map in variables, because the entries themselves have no address.
type Cursor struct {
	Key, Elem unsafe.Pointer // addresses of key and elem

	key, elem, m reflect.Value
	iter         reflect.MapIter
	entries      []entry
	unsorted     []byte
}

// An entry is the position of an encoded map entry in the output.
type entry struct {
	name     string
	from, to int
}

// maxPooledBytes limits the sort buffer that an idle cursor keeps.
const maxPooledBytes = 1 << 20

// Open returns a cursor on the map m, with a zero key and element. A cursor that is not closed is garbage collected.
func (cs *Cursors) Open(m reflect.Value) *Cursor {
	c := cs.pool.Get().(*Cursor)
	c.m = m
	c.iter.Reset(m)
	return c
}

// Close returns c to the pool, without any reference to the map's data.
func (cs *Cursors) Close(c *Cursor) {
	if cap(c.unsorted) > maxPooledBytes {
		return
	}
	c.key.SetZero()
	c.elem.SetZero()
	c.iter.Reset(reflect.Value{})
	clear(c.entries)
	c.m, c.entries = reflect.Value{}, c.entries[:0]
	cs.pool.Put(c)
}

// Next loads the next entry and reports whether there is one.
func (c *Cursor) Next() bool {
	if !c.iter.Next() {
		return false
	}
	c.key.SetIterKey(&c.iter)
	c.elem.SetIterValue(&c.iter)
	return true
}

// Store puts the key and element into the map, and zeroes them.
func (c *Cursor) Store() {
	c.m.SetMapIndex(c.key, c.elem)
	c.key.SetZero()
	c.elem.SetZero()
}

// Wrote records that an entry was encoded at [from, to), directly after the previous one.
func (c *Cursor) Wrote(name string, from, to int) {
	c.entries = append(c.entries, entry{name, from, to})
}

// Sort reorders the recorded entries in out by name, and entries of equal name by their bytes.
func (c *Cursor) Sort(out []byte) {
	if len(c.entries) < 2 {
		return
	}
	start := c.entries[0].from
	slices.SortFunc(c.entries, func(a, b entry) int {
		if order := strings.Compare(a.name, b.name); order != 0 {
			return order
		}
		return bytes.Compare(out[a.from:a.to], out[b.from:b.to])
	})
	c.unsorted = append(c.unsorted[:0], out[start:]...)
	at := start
	for _, e := range c.entries {
		at += copy(out[at:], c.unsorted[e.from-start:e.to-start])
	}
}

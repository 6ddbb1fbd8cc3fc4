package state

import (
	"math"
	"strings"
)

// sumsOf makes the rows of a window that is put together, many at a time: they go together.
type sumsOf[V any] struct {
	prefix string // of their keys
	start  int64
	keys   arena
	rows   []Row[V]
	key    []byte // scratch
}

// sumsAtOnce is how many rows are made at a time.
const sumsAtOnce = 256

func (m *sumsOf[V]) add(zero V, key string) *Row[V] {
	if len(m.rows) == 0 {
		m.rows = make([]Row[V], sumsAtOnce)
	}
	r := &m.rows[0]
	m.rows = m.rows[1:]
	m.key = append(append(m.key[:0], m.prefix...), key...)
	r.Value, r.Start, r.Time, r.key = zero, m.start, math.MinInt64, m.keys.copy(m.key)
	return r
}

// A head is where a pane stands while the rows of several are merged.
type head[V any] struct {
	key  string // of the next row, without its pane
	pane int
	rows []*Row[V]
}

// heads are a heap: the least key comes first, and of equal ones that of the earliest pane.
type heads[V any] []head[V]

func (h heads[V]) init() {
	for i := len(h)/2 - 1; i >= 0; i-- {
		h.down(i)
	}
}

// down lets a head whose key has risen sink to its place.
func (h heads[V]) down(i int) {
	for {
		least := i
		for child := 2*i + 1; child <= 2*i+2 && child < len(h); child++ {
			if h.less(child, least) {
				least = child
			}
		}
		if least == i {
			return
		}
		h[i], h[least] = h[least], h[i]
		i = least
	}
}

func (h heads[V]) less(i, j int) bool {
	c := strings.Compare(h[i].key, h[j].key)
	return c < 0 || c == 0 && h[i].pane < h[j].pane
}

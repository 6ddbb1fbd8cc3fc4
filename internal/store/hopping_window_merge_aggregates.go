package store

import (
	"math"
	"strings"

	"github.com/weirstream/weir/internal/store/keys"
)

// A sumAllocator allocates the merged rows of a window in blocks, since they share a lifetime.
type sumAllocator[V any] struct {
	prefix string // row key prefix
	start  int64
	keys   keys.Arena
	rows   []Row[V]
	key    []byte // scratch
}

// sumBlockRows is the number of rows per allocation.
const sumBlockRows = 256

func (m *sumAllocator[V]) add(key string) *Row[V] {
	if len(m.rows) == 0 {
		m.rows = make([]Row[V], sumBlockRows)
	}
	r := &m.rows[0]
	m.rows = m.rows[1:]
	m.key = append(append(m.key[:0], m.prefix...), key...)
	r.Start, r.Time, r.key = m.start, math.MinInt64, m.keys.Copy(m.key)
	return r
}

// A paneCursor is the position of one pane in a k-way merge.
type paneCursor[V any] struct {
	key  string // record key of the next row
	pane int
	rows []*Row[V]
}

// cursorHeap is a min-heap ordered by key, then by pane.
type cursorHeap[V any] []paneCursor[V]

func (h cursorHeap[V]) init() {
	for i := len(h)/2 - 1; i >= 0; i-- {
		h.down(i)
	}
}

// down restores the heap order after the key at i has increased.
func (h cursorHeap[V]) down(i int) {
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

func (h cursorHeap[V]) less(i, j int) bool {
	c := strings.Compare(h[i].key, h[j].key)
	return c < 0 || c == 0 && h[i].pane < h[j].pane
}

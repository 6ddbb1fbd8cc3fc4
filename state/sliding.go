package state

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// A Sliding is a store for windows that slide over the records of a key. It has
// one row for each time at which a key has records. Windows are put together from
// them when they close, and are no rows themselves. Rows are laid out key ‖ time,
// so that those of a key stand together.
//
// A record may be too late for windows that are still open here, since another
// partition is behind. It must not show up in those: its row then stands under
// key ‖ time ‖ from, where from is when the first window ends that may hold it.
//
// Beside each row, Pebble has a hint laid out time ‖ row key, which leads to it
// when a window is due that there is because of it.
type Sliding[V any] struct {
	Writeback[V]
	window window.Slide

	keys    map[string]*Times[V]
	rowKeys arena
	due     agenda[V]  // of all keys in the cache
	away    evicted    // keys that Pebble may hold rows of and the cache does not
	hints   [2]leading // to those, by why a window is due: it ends with a record, or begins after one

	closedTo int64
	last     int64  // while a Close has not ended: when the last window ends that it has closed
	lastKey  string // and its key, as Times has it; else empty
	aside    []passed[V]

	fresh   int   // hints written since hints were last trimmed
	enough  int   // how many of them are worth a trim
	left    bool  // Pebble may hold hints
	trimmed int64 // there are none of rows that are not needed any more at this watermark
}

// Times are the rows of one key.
type Times[V any] struct {
	// Rows are in the order of time. The Last of a row is when the first window
	// ends that may hold it. They must not be changed but by their owner, who must
	// ask Of for them anew for each record.
	Rows []*Row[V]
	Gone int   // how many have left at the front
	Lack int64 // windows that end before it lack some of the rows
	New  bool  // the window under way begins right after a row that no commit has seen: there was none before

	Memo    any  // what their owner keeps beside them, as long as they are in the cache
	Changed bool // for their owner to set

	key    string // uvarint(len) ‖ key
	done   int64  // windows that end at this time or before are closed
	past   int    // so many rows are no later than that
	next   int64  // when the next window ends, as it stands in the agenda; never if it does not
	kept   int64  // a later time at which it stands there too; never if it does not
	latest int64  // time of the last row
	room   [1]*Row[V]
	weight int64 // of the memo, in bytes
	cached bool
	recent bool // used since Evict last passed
}

// never is the end of no window.
const never = math.MaxInt64

// SlidingKind is Descriptor.Kind of a Sliding.
const SlidingKind = "sliding"

// OpenSliding opens the store on a partition whose rows are restored, and drops
// what no open window needs.
func OpenSliding[V any](p *Partition, log Changelog, value serde.Serde[V], w window.Slide, at Progress) (*Sliding[V], error) {
	wb, err := newWriteback(p, log, value)
	if err != nil {
		return nil, err
	}
	s := &Sliding[V]{
		Writeback: wb, window: w, keys: map[string]*Times[V]{}, due: newAgenda[V](),
		closedTo: at.Closed, enough: trimAfter, trimmed: math.MinInt64,
	}
	if last, ok := at.Time(); ok {
		s.last, s.lastKey = last, at.After[8:]
	}
	s.hooks = hooks[V]{
		start:    func(k string) int64 { return fromSortable(k[timeAt(k):]) },
		deadline: func(r *Row[V]) int64 { return w.ClosesAt(s.until(r.Start)) },
		wrote:    s.writeHint,
		edge:     func() string { return sortable(s.closedTo) },
		passed:   s.trim,
		split:    s.splitRow,
	}
	return s, s.dropClosed()
}

// timeAt is where the time begins in a row's key, its length if there is none.
func timeAt(rowKey string) int {
	size, n := binary.Uvarint([]byte(rowKey[:min(len(rowKey), binary.MaxVarintLen64)]))
	rest := uint64(len(rowKey) - n)
	if n <= 0 || size > rest || rest-size != 8 && rest-size != 16 && rest-size != continuedKeyBytes {
		return len(rowKey)
	}
	return n + int(size)
}

// until is when the last window ends that there is because of a row: the one that
// begins right after it.
func (s *Sliding[V]) until(ms int64) int64 {
	_, after := s.window.Ends(ms)
	return after
}

// Of returns the rows of a key.
func (s *Sliding[V]) Of(key []byte) (*Times[V], error) {
	s.scratch = append(binary.AppendUvarint(s.scratch[:0], uint64(len(key))), key...)
	if g, ok := s.keys[string(s.scratch)]; ok {
		g.recent = true
		return g, nil
	}
	if !s.away.has(s.scratch, s.closedTo) {
		return s.none(string(s.scratch)), nil
	}
	return s.read(string(s.scratch))
}

// none is a key without rows.
func (s *Sliding[V]) none(key string) *Times[V] {
	return &Times[V]{key: key, done: s.doneOf(key), next: never, kept: never, latest: math.MinInt64, Lack: math.MinInt64}
}

// read returns the rows that Pebble has of a key which is not in the cache.
func (s *Sliding[V]) read(key string) (*Times[V], error) {
	g := s.none(key)
	// Lengths come first: no other key's rows begin with this key.
	err := s.part.scan(rowKind, key, key+"\xff\xff\xff\xff\xff\xff\xff\xff\xff", func(k, v []byte) (bool, error) {
		r, err := s.load(string(k), v)
		if err != nil {
			return false, err
		}
		if !s.placed(r) {
			return false, s.part.fail("read rows", fmt.Errorf("row key %q names no time", k))
		}
		if !s.isClosed(s.until(r.Start), key) { // else it is about to be deleted
			s.add(g, len(g.Rows), r)
		}
		return true, nil
	})
	s.due.enter(g, s.nextOf(g))
	return g, err
}

// placed notes which is the first window that may hold a row, as its key says. It
// reports whether the key says it.
func (s *Sliding[V]) placed(r *Row[V]) bool {
	n := timeAt(r.key)
	if r.Last = r.Start; len(r.key) >= n+16 {
		r.Last = fromSortable(r.key[n+8:])
	}
	return n < len(r.key)
}

// add puts a row into the cache.
func (s *Sliding[V]) add(g *Times[V], i int, r *Row[V]) {
	if !g.cached {
		g.cached, g.recent = true, true
		s.keys[g.key] = g
		s.bytes += groupSize(g.key)
	}
	if g.Rows == nil {
		g.Rows = g.room[:0]
	}
	g.Rows = slices.Insert(g.Rows, i, r)
	g.latest = max(g.latest, r.Start)
	s.bytes += int64(r.size)
	if r.Start <= g.done {
		g.past++
	}
	if r.Last > r.Start {
		g.Lack = max(g.Lack, r.Last)
	}
}

// leave takes a key without rows out of the cache.
func (s *Sliding[V]) leave(g *Times[V]) {
	if g.cached && len(g.Rows) == 0 {
		s.Weigh(g, 0)
		g.cached, g.Memo = false, nil
		delete(s.keys, g.key)
		s.bytes -= groupSize(g.key)
	}
}

// Weigh tells that the memo of a key holds about as much as so many of its rows.
func (s *Sliding[V]) Weigh(g *Times[V], rows int) {
	if !g.cached { // it is good for one call only
		return
	}
	weight := int64(0)
	if rows > 0 {
		weight = int64(rows) * int64(g.Rows[0].size)
	}
	s.bytes += weight - g.weight
	g.weight = weight
}

// Find returns the row of a key for a record at ms that windows may hold which
// end at from or later, nil if there is none. All windows that end before open are
// closed: whether a record could be in those makes no difference any more.
func (s *Sliding[V]) Find(g *Times[V], ms, from, open int64) *Row[V] {
	i := len(g.Rows)
	if i == 0 || g.latest < ms {
		return nil
	}
	for i = search(g.Rows, ms, math.MaxInt64); i > 0 && g.Rows[i-1].Start == ms; i-- {
		if r := g.Rows[i-1]; r.Last == from || max(r.Last, from) <= open {
			return r
		}
	}
	return nil
}

// search is the place of the first row that comes after a time and a Last.
func search[V any](rows []*Row[V], ms, last int64) int {
	i, _ := slices.BinarySearchFunc(rows, ms, func(r *Row[V], ms int64) int {
		return cmp.Or(cmp.Compare(r.Start, ms), cmp.Compare(r.Last, last), -1)
	})
	return i
}

// Insert adds a row with a zero value where Find has found none. Touch must then
// be called.
func (s *Sliding[V]) Insert(g *Times[V], ms, from int64) *Row[V] {
	s.scratch = appendSortable(append(s.scratch[:0], g.key...), ms)
	if from > ms {
		s.scratch = appendSortable(s.scratch, from)
	}
	k := s.rowKeys.copy(s.scratch)
	r := &Row[V]{Start: ms, Time: ms, Last: from, key: k, size: s.sizes.of(k, nil)}
	i := len(g.Rows)
	if i > 0 && g.latest >= ms {
		i = search(g.Rows, ms, from)
	}
	s.add(g, i, r)
	next := ms // when the first window ends that there is because of it
	if from > ms {
		next = s.until(ms)
	}
	s.due.enter(g, next)
	return r
}

// Key returns the encoded key of rows.
func (s *Sliding[V]) Key(g *Times[V]) string {
	_, n := binary.Uvarint([]byte(g.key[:min(len(g.key), binary.MaxVarintLen64)]))
	return g.key[n:]
}

// Evict drops keys from the cache that have not been used of late, until n bytes
// are free, and returns the bytes freed. See eviction for which may go.
func (s *Sliding[V]) Evict(n int64) (int64, error) {
	e, before := s.evict(), s.bytes
	for range 2 {
		for _, g := range s.keys {
			if before-s.bytes >= n {
				return before - s.bytes, e.end()
			}
			if g.recent {
				g.recent = false
			} else if e.takeAll(g.Rows) {
				s.drop(g)
			}
		}
	}
	return before - s.bytes, e.end()
}

// drop drops a key whose rows Pebble holds. Their hints lead back to them.
func (s *Sliding[V]) drop(g *Times[V]) {
	first := g.Rows[0]
	s.hints[afterRecord].lower(orderKey(first.Start, first.key))
	if g.past < len(g.Rows) {
		next := g.Rows[g.past]
		s.hints[withRecord].lower(orderKey(next.Start, next.key))
	}
	until := s.window.ClosesAt(s.until(g.Rows[len(g.Rows)-1].Start))
	for _, r := range g.Rows {
		r.status |= dead
		s.resize(r, 0)
	}
	s.due.leave(g)
	g.Rows, g.past = nil, 0
	s.leave(g)
	s.away.add(g.key, until, s.closedTo)
}

// All calls f with the rows of every key in the order of keys until it returns
// false. It sees the changes of the open transaction.
func (s *Sliding[V]) All(f func(*Times[V]) bool) error {
	var cached []*Row[V]
	for _, g := range s.keys {
		cached = append(cached, g.Rows...)
	}
	slices.SortFunc(cached, byKey[V])
	g, stopped := s.none(""), false
	err := s.merge("", "", cached, func(r *Row[V]) (bool, error) {
		s.placed(r)
		if key := r.key[:timeAt(r.key)]; key != g.key {
			if stopped = len(g.Rows) > 0 && !f(g); stopped {
				return false, nil
			}
			g = s.none(key)
		}
		if !s.isClosed(s.until(r.Start), g.key) { // else it is about to be deleted
			g.Rows = append(g.Rows, r)
			if r.Start <= g.done {
				g.past++
			}
			if r.Last > r.Start {
				g.Lack = max(g.Lack, r.Last)
			}
		}
		return true, nil
	})
	if err == nil && !stopped && len(g.Rows) > 0 {
		f(g)
	}
	return err
}

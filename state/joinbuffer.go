package state

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/serde"
)

// A Wait says how long the rows of a Buffer are kept, in ms. A row closes when
// the watermark is past its time + its side's reach + grace.
type Wait struct {
	Reach [2]int64 // by side
	Grace int64
	Quiet [2]bool // nobody wants to see the rows of a side when they close
	// Apart says that nobody looks at the rows of a key together: they are added by Add, and not by Of and Insert. Each then
	// comes into the cache and leaves it alone. With few keys, and many rows of each, all would come and go with every record
	// where memory is short.
	Apart bool
}

// due is when a row stops waiting, without grace.
func (w Wait) due(side int, ms int64) int64 { return later(ms, w.Reach[side]) }

// OverAt is the watermark at which a row of a side at ms closes.
func (w Wait) OverAt(side int, ms int64) int64 { return w.closesAt(w.due(side, ms)) }

// closesAt is the watermark at which a row closes that is due at ms.
func (w Wait) closesAt(ms int64) int64 { return later(later(ms, w.Grace), 1) }

// A Buffer is a store of the rows of two sides that wait for each other, under
// their key and time; several rows may have the same. Rows are laid out key ‖
// side ‖ time ‖ number, so that those of a key stand together.
//
// Beside each row, Pebble has a hint laid out side ‖ time ‖ row key, which leads
// to it when it is due.
type Buffer[V any] struct {
	Writeback[V]
	waits Wait

	keys   map[string]*Buffered[V]
	arenas [2]arena // of the row keys of each side: those of one leave in the order in which they came, nearly
	due    wheel[V] // of all rows in the cache
	away   evicted  // keys that Pebble may hold rows of and the cache does not

	hinted [2]bool   // there may be hints of a side that lead to rows outside the cache
	hints  [2]string // none of those is less
	unseen [2]span   // of hints that led to closed rows which nobody wanted to see: they are still to be deleted

	closedTo int64
	base     string  // order keys below it were closed by closings that have ended
	last     *Row[V] // the last row closed by a Close that has not ended; else nil
	resumed  string  // the order key of the last one that a Close of a former process closed which has not ended; else empty

	fresh   int   // hints written since hints were last trimmed
	enough  int   // how many of them are worth a trim
	left    bool  // Pebble may hold hints
	trimmed int64 // there are none of rows that close at this watermark or before
}

// Buffered are the waiting rows of one key.
type Buffered[V any] struct {
	// Rows are those of each side, in the order of time, then of arrival. They
	// must not be changed but by their owner, who must ask Of for them anew for
	// each record.
	Rows [2][]*Row[V]

	key    string // uvarint(len) ‖ key
	cached bool
	recent bool          // used since Evict last passed
	first  [2][1]*Row[V] // room for the first row of each side
}

// JoinKind is Descriptor.Kind of a Buffer.
const JoinKind = "join"

// The length of what follows the key in a row's key: side, time and number.
const buffSuffix = 1 + 8 + 4

// OpenBuffer opens the store on a partition whose rows are restored, and drops
// what was closed by then.
func OpenBuffer[V any](p *Partition, log Changelog, value serde.Serde[V], w Wait, at Progress) (*Buffer[V], error) {
	wb, err := newWriteback(p, log, value)
	if err != nil {
		return nil, err
	}
	s := &Buffer[V]{
		Writeback: wb, waits: w, keys: map[string]*Buffered[V]{}, closedTo: at.Closed, resumed: at.After,
		enough: trimAfter, trimmed: math.MinInt64,
	}
	s.due = newWheel[V](max(w.Reach[0], w.Reach[1]))
	s.base = s.openFrom(s.closedTo)
	s.hooks = hooks[V]{
		start:    func(k string) int64 { return fromSortable(k[max(0, len(k)-12):]) },
		deadline: func(r *Row[V]) int64 { return w.closesAt(r.Last) },
		wrote:    s.writeHint,
		edge:     func() string { return sortable(s.closedTo) },
		passed:   s.trim,
		drop:     s.dropUnseen,
	}
	return s, s.dropClosed()
}

// Of returns the waiting rows of a key.
func (s *Buffer[V]) Of(key []byte) (*Buffered[V], error) {
	s.scratch = append(binary.AppendUvarint(s.scratch[:0], uint64(len(key))), key...)
	return s.of(s.scratch)
}

// groupOf is the key of the Buffered that a row is one of.
func (s *Buffer[V]) groupOf(rowKey string) string {
	if s.waits.Apart {
		return rowKey
	}
	return rowKey[:len(rowKey)-buffSuffix]
}

func (s *Buffer[V]) of(prefixed []byte) (*Buffered[V], error) {
	if g, ok := s.keys[string(prefixed)]; ok {
		g.recent = true
		return g, nil
	}
	if !s.away.has(prefixed, s.closedTo) {
		return &Buffered[V]{key: string(prefixed)}, nil
	}
	return s.read(string(prefixed))
}

// read returns the rows that Pebble has of a key which is not in the cache.
func (s *Buffer[V]) read(key string) (*Buffered[V], error) {
	g := &Buffered[V]{key: key}
	// Lengths come first: no other key's rows begin with this key, nor any other row with a whole row's.
	err := s.part.scan(rowKind, g.key, g.key+"\x02", func(k, v []byte) (bool, error) {
		side, _, err := splitBuffered(string(k))
		if err != nil {
			return false, s.part.fail("read waiting rows", err)
		}
		r, err := s.load(string(k), v)
		if err != nil {
			return false, err
		}
		if r.Last = s.waits.due(side, r.Start); !s.isClosed(orderKey(r.Last, r.key)) { // else it is about to be deleted
			s.add(g, side, len(g.Rows[side]), r)
		}
		return true, nil
	})
	return g, err
}

// splitBuffered returns the side of a row key, and the length of the key in it
// with what is before it.
func splitBuffered(rowKey string) (side, n int, err error) {
	size, l := binary.Uvarint([]byte(rowKey[:min(len(rowKey), binary.MaxVarintLen64)]))
	n = len(rowKey) - buffSuffix
	if l <= 0 || n < l || uint64(n-l) != size || rowKey[n] > 1 {
		return 0, 0, fmt.Errorf("row key %q names no waiting row", rowKey)
	}
	return int(rowKey[n]), n, nil
}

// add puts a row into the cache.
func (s *Buffer[V]) add(g *Buffered[V], side, i int, r *Row[V]) {
	if !g.cached {
		g.cached, g.recent = true, true
		s.keys[g.key] = g
		s.bytes += groupSize(g.key)
	}
	if g.Rows[side] == nil {
		g.Rows[side] = g.first[side][:0]
	}
	if g.Rows[side] = slices.Insert(g.Rows[side], i, r); len(g.Rows[side]) > 1 {
		g.first[side][0] = nil // they have moved: it would hold on to a row
	}
	s.bytes += int64(r.size)
	s.due.add(r, g)
}

// leave takes a key without rows out of the cache.
func (s *Buffer[V]) leave(g *Buffered[V]) {
	if g.cached && len(g.Rows[0])+len(g.Rows[1]) == 0 {
		g.cached = false
		delete(s.keys, g.key)
		s.bytes -= groupSize(g.key)
	}
}

// Insert adds a row with a zero value to a side of a key, behind those of the
// same time. Touch must then be called. The row must not be closed already.
func (s *Buffer[V]) Insert(g *Buffered[V], side int, ms int64) *Row[V] {
	rows, number := g.Rows[side], uint32(0)
	i := len(rows)
	if i > 0 && rows[i-1].Start > ms {
		i, _ = slices.BinarySearchFunc(rows, ms, func(r *Row[V], t int64) int { return cmp.Or(cmp.Compare(r.Start, t), -1) })
	}
	if i > 0 && rows[i-1].Start == ms {
		k := rows[i-1].key
		number = binary.BigEndian.Uint32([]byte(k[len(k)-4:])) + 1
	}
	s.scratch = append(append(s.scratch[:0], g.key...), byte(side))
	s.scratch = binary.BigEndian.AppendUint32(appendSortable(s.scratch, ms), number)
	r := s.newRow(side, ms)
	s.add(g, side, i, r)
	return r
}

// newRow makes a row with the key in scratch.
func (s *Buffer[V]) newRow(side int, ms int64) *Row[V] {
	k := s.arenas[side].copy(s.scratch)
	return &Row[V]{Start: ms, Time: ms, Last: s.waits.due(side, ms), key: k, size: s.sizes.of(k, nil)}
}

// Key returns the encoded key of a row.
func (s *Buffer[V]) Key(r *Row[V]) string { return bufferedKey(r.key) }

func bufferedKey(rowKey string) string {
	_, l := binary.Uvarint([]byte(rowKey[:min(len(rowKey), binary.MaxVarintLen64)]))
	return rowKey[l : len(rowKey)-buffSuffix]
}

// Side returns the side of a row.
func (s *Buffer[V]) Side(r *Row[V]) int { return sideOf(r.key) }

func sideOf(rowKey string) int { return int(rowKey[len(rowKey)-buffSuffix]) }

// Evict drops keys from the cache that have not been used of late, until n bytes
// are free, and returns the bytes freed. See eviction for which may go.
func (s *Buffer[V]) Evict(n int64) (int64, error) {
	e, before := s.evict(), s.bytes
	for range 2 {
		for _, g := range s.keys {
			if before-s.bytes >= n {
				return before - s.bytes, e.end()
			}
			if g.recent {
				g.recent = false
			} else if e.takeAll(g.Rows[0], g.Rows[1]) {
				s.drop(g)
			}
		}
	}
	return before - s.bytes, e.end()
}

// drop drops a key whose rows Pebble holds.
func (s *Buffer[V]) drop(g *Buffered[V]) {
	until := int64(math.MinInt64)
	for side, rows := range g.Rows {
		for _, r := range rows {
			until = max(until, s.waits.closesAt(r.Last))
			s.dropRow(side, r)
		}
		g.Rows[side] = nil
	}
	s.leave(g)
	s.away.add(g.key, until, s.closedTo)
}

// dropRow drops a row. Its hint leads back to it.
func (s *Buffer[V]) dropRow(side int, r *Row[V]) {
	if hint := sideHint(side, r.Start, r.key); !s.hinted[side] || hint < s.hints[side] {
		s.hinted[side], s.hints[side] = true, hint
	}
	var zero V
	r.Value, r.Headers = zero, nil // the wheel may keep the row for long
	r.status |= dead
	s.resize(r, 0)
	s.due.bury()
}

// All calls f with every row in the order of its row's key until it returns
// false. It sees the changes of the open transaction.
func (s *Buffer[V]) All(f func(key string, r *Row[V]) bool) error {
	var cached []*Row[V]
	for _, g := range s.keys {
		cached = append(append(cached, g.Rows[0]...), g.Rows[1]...)
	}
	slices.SortFunc(cached, byKey[V])
	return s.merge("", "", cached, func(r *Row[V]) (bool, error) {
		if r.Last = s.waits.due(sideOf(r.key), r.Start); s.isClosed(orderKey(r.Last, r.key)) {
			return true, nil // about to be deleted
		}
		return f(s.Key(r), r), nil
	})
}

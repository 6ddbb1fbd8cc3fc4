package state

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/weirstream/weir/serde"
)

// Versions is Descriptor.Kind of a Versioned store. Its TTL is how long a
// version is kept after another has taken its place, and a deleted key after its
// deletion.
const Versions = "versioned"

// A Version is a value that a key had from a time on, until the next version.
type Version[V any] struct {
	Value   V
	Time    int64 // ms
	Carried int64 // the watermark that the record carried which brought it
	Deleted bool  // the key had no value from then on

	link chunkLink // only in the first version of a row
}

// known is the least watermark by which a version is a fact: it was not late.
func (v *Version[V]) known() int64 { return max(v.Time, v.Carried) }

// A Versioned is a store of the recent history of every key: one row holds all
// versions of its key, in the order of their times, then of arrival. A change
// writes the whole row, so that history is cheap where it is short. A long history is
// split into chunks, of which only those that change are written.
type Versioned[V any] struct {
	*KeyValue[[]Version[V]]
	retention int64
}

// OpenVersioned opens the store on a partition whose rows are restored.
func OpenVersioned[V any](p *Partition, log Changelog, value serde.Serde[V]) (*Versioned[V], error) {
	kv, err := OpenKeyValue[[]Version[V]](p, log, historySerde[V]{value})
	if err != nil {
		return nil, err
	}
	p.view.shows(RowsByVersion(), func() Progress { return Progress{} })
	s := &Versioned[V]{kv, p.desc.TTL}
	kv.hooks.split = s.splitRow
	return s, kv.schedule(func(r *Row[[]Version[V]]) (Deadline, bool) {
		return Deadline{Expiry, later(r.Time, s.retention)}, expires(r.Value)
	})
}

// TooOld reports whether a version comes too late to be of use: when it was
// written, its time was out of the reach of history already.
func (s *Versioned[V]) TooOld(v Version[V]) bool { return later(v.Time, s.retention) < v.Carried }

// Put adds a version to a key, and drops those that nobody asks for any more who
// asks for times since the horizon.
func (s *Versioned[V]) Put(key []byte, v Version[V], horizon int64) (*Row[[]Version[V]], error) {
	r, _, err := s.Upsert(key)
	if err != nil {
		return nil, err
	}
	if linkOf(r.Value).older == 0 {
		r.Value = since(inserted(r.Value, v), horizon)
	} else if err := s.putChunked(r, v, horizon); err != nil {
		return nil, err
	}
	r.Time = r.Value[len(r.Value)-1].known()
	return r, nil
}

// inserted adds v to a history, in place.
func inserted[V any](h []Version[V], v Version[V]) []Version[V] {
	v.link = chunkLink{}
	i := len(h)
	for i > 0 && h[i-1].Time > v.Time {
		i--
	}
	if i > 0 && h[i-1].Time == v.Time && v.known() == v.Time { // who asks for this time sees it
		h[i-1] = v
	} else {
		h = append(h, Version[V]{})
		copy(h[i+1:], h[i:])
		h[i] = v
	}
	return h
}

// since drops versions that others have taken the place of for all who ask for
// times since the horizon. The newest stays.
func since[V any](h []Version[V], horizon int64) []Version[V] {
	for i := len(h) - 1; i > 0; i-- {
		if h[i].known() <= horizon {
			n := copy(h, h[i:])
			clear(h[n:])
			return h[:n]
		}
	}
	return h
}

// AsOf returns the version of a key at a time, as it was known at a watermark;
// nil if the key had no value.
func (s *Versioned[V]) AsOf(key []byte, ms, watermark int64) (*Version[V], error) {
	r, err := s.Get(key)
	if err != nil || r == nil {
		return nil, err
	}
	var found *Version[V]
	err = s.walk(r, func(r *Row[[]Version[V]]) bool {
		for i := len(r.Value) - 1; i >= 0; i-- {
			if v := &r.Value[i]; v.Time <= ms && v.Carried <= watermark {
				found = v
				return false
			}
		}
		return true
	})
	if found == nil || found.Deleted {
		return nil, err
	}
	return found, nil
}

// historySerde is how a history is kept:
//
//	flags | [uvarint chunk ID] | uvarint versions | for each: flags | varint time | varint carried - time | [uvarint length | value]
//
// The flags at the head are those of the newest version, for Descriptor.deadline.
type historySerde[V any] struct{ value serde.Serde[V] }

const isDeletion = 1

func deletion(deleted bool) byte {
	if deleted {
		return isDeletion
	}
	return 0
}

// Append implements serde.Serde.
func (s historySerde[V]) Append(dst []byte, h []Version[V]) ([]byte, error) {
	out := linkOf(h).append(dst, deletion(expires(h)))
	out = binary.AppendUvarint(out, uint64(len(h)))
	var value []byte
	for _, v := range h {
		out = append(out, deletion(v.Deleted))
		out = binary.AppendVarint(binary.AppendVarint(out, v.Time), v.Carried-v.Time)
		if v.Deleted {
			continue
		}
		var err error
		if value, err = s.value.Append(value[:0], v.Value); err != nil {
			return dst, err
		}
		out = append(binary.AppendUvarint(out, uint64(len(value))), value...)
	}
	return out, nil
}

// Decode implements serde.Serde.
func (s historySerde[V]) Decode(src []byte) (h []Version[V], err error) {
	d := decoder{b: src}
	link, head := d.chunkLink()
	n := d.uvarint()
	if d.err == nil && (head&^isDeletion != 0 || n == 0 && link != (chunkLink{}) || n > uint64(len(d.b)/3)) {
		return nil, fmt.Errorf("history with flags %#x, of %d versions in %d bytes", head, n, len(d.b))
	}
	h = make([]Version[V], 0, n)
	for range n {
		flags := d.byte()
		v := Version[V]{Time: d.varint(), Deleted: flags&isDeletion != 0}
		v.Carried = v.Time + d.varint()
		if !v.Deleted {
			value := d.take(int64(d.uvarint()))
			if d.err == nil {
				v.Value, err = s.value.Decode(value)
			}
		}
		if err := errors.Join(d.err, err); err != nil {
			return nil, err
		}
		h = append(h, v)
	}
	if len(h) > 0 {
		h[0].link = link
	}
	return h, d.err
}

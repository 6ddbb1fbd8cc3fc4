package store

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/store/rowcodec"
	"github.com/weirstream/weir/serde"
)

// Versions is the Descriptor.Kind of a Versioned store. The descriptor's TTL is the history retention: how long a
// superseded version or a deleted key is kept.
const Versions = "versioned"

// A Version is one entry in a key's history in a versioned store. Its Value is valid from its Time until the Time of
// the key's next version.
type Version[V any] struct {
	Value   V
	Time    int64 // ms
	Carried int64 // watermark carried by the record that wrote this version
	Deleted bool  // the version is a tombstone

	link chunkLink // only in the first version of a row
}

// visibleAt returns the lowest watermark at which lookups see the version.
func (v *Version[V]) visibleAt() int64 { return max(v.Time, v.Carried) }

// A Versioned is a versioned key-value store. One row holds the recent versions of a key, ordered by timestamp, then by
// arrival. Each change rewrites the row, which is cheap for short histories. A long history is split into chunks, and
// only changed chunks are written.
type Versioned[V any] struct {
	*KeyValue[[]Version[V]]
	retention int64

	*chunkDirectories // a pointer, so that this exported type is comparable
}

// OpenVersioned opens a versioned key-value store, which keeps the past values of each key. p is the store partition,
// already restored from its changelog. log receives the store's changes, and value serializes its values.
func OpenVersioned[V any](p *Partition, log Changelog, value serde.Serde[V]) (*Versioned[V], error) {
	kv, err := OpenKeyValue[[]Version[V]](p, log, historySerde[V]{value})
	if err != nil {
		return nil, err
	}
	p.view.enable(RowsByVersion(), func() Progress { return Progress{} })
	s := &Versioned[V]{KeyValue: kv, retention: p.desc.TTL, chunkDirectories: &chunkDirectories{}}
	s.wb.hooks.split = s.splitRow
	return s, s.kv.enableDeadlines(func(r *rowBase) (Deadline, bool) {
		return Deadline{Expiry, saturatingAdd(r.Time, s.retention)}, expires(typedRow[[]Version[V]](r).Value)
	})
}

// TooOld reports whether version v arrived too late: its timestamp was already outside the period for which the store
// retains history.
func (s *Versioned[V]) TooOld(v Version[V]) bool {
	return saturatingAdd(v.Time, s.retention) < v.Carried
}

// Put adds version v to the history of key and returns the key's row. horizon is the earliest timestamp, in Unix
// milliseconds, that lookups can still ask for; versions superseded by then are deleted.
func (s *Versioned[V]) Put(key []byte, v Version[V], horizon int64) (*Row[[]Version[V]], error) {
	r, _, err := s.Upsert(key)
	if err != nil {
		return nil, err
	}
	if linkOf(r.Value).older == 0 {
		r.Value = dropSuperseded(insertVersion(r.Value, v), horizon)
	} else if err := s.putChunked(r, v, horizon); err != nil {
		return nil, err
	}
	r.Time = r.Value[len(r.Value)-1].visibleAt()
	return r, nil
}

// insertVersion adds v to a history, in place.
func insertVersion[V any](h []Version[V], v Version[V]) []Version[V] {
	v.link = chunkLink{}
	i := versionsUpTo(h, v.Time)
	if i > 0 && h[i-1].Time == v.Time && v.visibleAt() == v.Time { // v shadows the previous version for every lookup
		h[i-1] = v
	} else {
		h = append(h, Version[V]{})
		copy(h[i+1:], h[i:])
		h[i] = v
	}
	return h
}

// maxMovedVersions is the longest history that dropSuperseded moves to the front of its array to save an allocation.
const maxMovedVersions = 32

// dropSuperseded removes the versions that no lookup at or after horizon can return. The newest version is always kept.
func dropSuperseded[V any](h []Version[V], horizon int64) []Version[V] {
	for i := versionsUpTo(h, horizon) - 1; i > 0; i-- {
		if h[i].visibleAt() <= horizon {
			if len(h)-i > maxMovedVersions {
				clear(h[:i])
				return h[i:]
			}
			n := copy(h, h[i:])
			clear(h[n:])
			return h[:n]
		}
	}
	return h
}

// AsOf returns the version of key that was valid at ms, a time in Unix milliseconds, or nil if the key had no value
// then.
//
// Each version stores the watermark of the record that wrote it. AsOf ignores versions whose stored watermark is
// greater than the watermark argument.
func (s *Versioned[V]) AsOf(key []byte, ms, watermark int64) (*Version[V], error) {
	r, err := s.Get(key)
	if err != nil || r == nil {
		return nil, err
	}
	if r, err = s.seek(r, ms); err != nil {
		return nil, err
	}
	var found *Version[V]
	err = s.walk(r, func(r *Row[[]Version[V]]) bool {
		for i := versionsUpTo(r.Value, ms) - 1; i >= 0; i-- {
			if v := &r.Value[i]; v.Carried <= watermark {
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

// historySerde encodes a history as
//
//	flags | [uvarint chunk ID] | uvarint versions | for each: flags | varint time | varint carried - time | [uvarint length | value]
//
// The leading flags repeat those of the newest version, for Descriptor.deadline.
type historySerde[V any] struct{ value serde.Serde[V] }

const isDeletion = 1

func deletionFlag(deleted bool) byte {
	if deleted {
		return isDeletion
	}
	return 0
}

// Append implements serde.Serde.
func (s historySerde[V]) Append(dst []byte, h []Version[V]) ([]byte, error) {
	out := linkOf(h).append(dst, deletionFlag(expires(h)))
	out = binary.AppendUvarint(out, uint64(len(h)))
	var value []byte
	for _, v := range h {
		out = append(out, deletionFlag(v.Deleted))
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
	d := rowcodec.Decoder{Rest: src}
	link, head := readChunkLink(&d)
	n := d.Uvarint()
	if d.Err == nil && (head&^isDeletion != 0 || n == 0 && link != (chunkLink{}) || n > uint64(len(d.Rest)/3)) {
		return nil, fmt.Errorf("a stored row of a versioned table is invalid (flags %#x, %d versions in %d bytes), so the state "+
			"directory or the changelog is corrupt; "+remedy.DeleteOrRestore, head, n, len(d.Rest))
	}
	h = make([]Version[V], 0, n)
	for range n {
		flags := d.Byte()
		v := Version[V]{Time: d.Varint(), Deleted: flags&isDeletion != 0}
		v.Carried = v.Time + d.Varint()
		if !v.Deleted {
			value := d.Bytes()
			if d.Err == nil {
				v.Value, err = s.value.Decode(value)
			}
		}
		if err := errors.Join(d.Err, err); err != nil {
			return nil, err
		}
		h = append(h, v)
	}
	if len(h) > 0 {
		h[0].link = link
	}
	return h, d.Err
}

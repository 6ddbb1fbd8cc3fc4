package store

import (
	"errors"
	"io"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/internal/store/compaction"
)

// get calls f with the encoded row, if it exists. f must not retain the bytes.
//
// It uses an iterator because, unlike Get, an iterator can use the Bloom filters of L6, where most rows are. That makes
// a miss ten times cheaper. The iterator pins sstables and memtables, so it is kept only until the next write or
// commit.
func (p *Partition) get(k string, f func([]byte) error) (bool, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	p.seek = append(append(append(p.seek[:0], p.prefix...), rowKind), k...)
	if !p.held {
		return p.getOnce(f)
	}
	if p.reader == nil {
		it, err := pebbleOf(p.db).NewIter(&pebble.IterOptions{
			LowerBound: p.key(rowKind, ""), UpperBound: p.upperBound(rowKind, ""), UseL6Filters: true,
		})
		if err != nil {
			return false, p.storageError("read a row", err)
		}
		p.reader = it
	}
	p.db.reads.Add(compaction.GetCost)
	if !p.reader.SeekPrefixGE(p.seek) {
		if err := p.reader.Error(); err != nil {
			return false, p.storageError("read a row", err)
		}
		return false, nil
	}
	v, err := p.reader.ValueAndErr()
	if err != nil {
		return false, p.storageError("read a row", err)
	}
	return true, f(v)
}

// getOnce is get for a released partition, where a cached iterator would leak.
func (p *Partition) getOnce(f func([]byte) error) (bool, error) {
	v, closer, err := lookUp(p, p.seek)
	if errors.Is(err, pebble.ErrNotFound) {
		return false, nil
	} else if err != nil {
		return false, p.storageError("read a row", err)
	}
	defer closer.Close()
	return true, f(v)
}

// metadataRow returns a copy of a metadata row, or nil if it does not exist.
func (p *Partition) metadataRow(key, doing string) ([]byte, error) {
	v, closer, err := pebbleOf(p.db).Get(p.key(positionKind, key))
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, p.storageError(doing, err)
	}
	defer closer.Close()
	return append([]byte{}, v...), nil
}

// lookUp calls Pebble's Get and counts the read cost.
func lookUp(p *Partition, key []byte) ([]byte, io.Closer, error) {
	p.db.reads.Add(compaction.GetCost)
	return pebbleOf(p.db).Get(key)
}

// iterate opens an iterator over the keys of a kind in [lo, hi) and counts the read cost. An empty hi is unbounded.
func iterate(p *Partition, kind byte, lo, hi string) (*pebble.Iterator, error) {
	p.db.reads.Add(compaction.ScanCost)
	return pebbleOf(p.db).NewIter(&pebble.IterOptions{LowerBound: p.key(kind, lo), UpperBound: p.upperBound(kind, hi)})
}

// isEmpty reports whether the partition is known to have no key of any kind.
func (p *Partition) isEmpty() bool {
	it, err := pebbleOf(p.db).NewIter(&pebble.IterOptions{LowerBound: p.prefix, UpperBound: p.key(0xff, "")})
	if err != nil {
		return false
	}
	hasKey := it.First()
	return it.Close() == nil && !hasKey
}

// releaseReader closes the iterator cached by get.
func (p *Partition) releaseReader() {
	p.mu.RLock()
	defer p.mu.RUnlock()
	p.closeReader()
}

// closeReader is releaseReader for callers that hold p.mu. Any iterator error was already returned by get.
func (p *Partition) closeReader() {
	if p.reader != nil {
		_ = p.reader.Close()
		p.reader = nil
	}
}

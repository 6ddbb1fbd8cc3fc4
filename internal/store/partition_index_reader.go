package store

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/internal/store/compaction"
)

// An indexReader compares the time index with the rows of a partition whose store is not open.
type indexReader struct {
	part     *Partition
	sessions bool
	it       pebbleIterator
	key      []byte // scratch
}

// hasMovingEntries reports whether the time index entry of a row depends on its value, and not only on its key.
func (p *Partition) hasMovingEntries(sessions bool) bool {
	return sessions || (p.desc.hasDeadlines() && !p.closesRows(sessions))
}

// whileLeased calls read unless the lease was released, after which Pebble may be closed. read must not commit a batch.
func (p *Partition) whileLeased(read func() error) error {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if !p.held {
		return p.fail("read rows", errLeaseReleased)
	}
	return read()
}

// readIndex is whileLeased with an indexReader.
func (p *Partition) readIndex(sessions bool, read func(*indexReader) error) error {
	return p.whileLeased(func() error {
		it, err := pebbleOf(p.db).NewIter(&pebble.IterOptions{LowerBound: p.prefix, UpperBound: p.key(0xff, ""), UseL6Filters: true})
		if err != nil {
			return p.storageError("read rows", err)
		}
		return errors.Join(read(&indexReader{part: p, sessions: sessions, it: it}), it.Close())
	})
}

// get returns a value that is valid until the next call.
func (r *indexReader) get(kind byte, k string) (value []byte, found bool, err error) {
	r.part.db.reads.Add(compaction.GetCost)
	r.key = append(append(append(r.key[:0], r.part.prefix...), kind), k...)
	if found = r.it.SeekPrefixGE(r.key); found {
		value, err = r.it.ValueAndErr()
	} else {
		err = r.it.Error()
	}
	if err != nil {
		return nil, false, r.part.storageError("read a row", err)
	}
	return value, found, nil
}

// entryOf returns the time index entry that a stored row needs, or "" if it needs none or does not exist.
func (r *indexReader) entryOf(rowKey string) (string, error) {
	row, found, err := r.get(rowKind, rowKey)
	if !found {
		return "", err
	}
	entry, _, err := r.part.indexKeyOf(r.sessions, rowKey, row)
	if err != nil {
		return "", r.part.undecodable(rowKey, err)
	}
	return entry, nil
}

package store

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/RaduBerinde/btreemap"
	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/internal/store/keys"
)

// A viewIterator iterates over the rows of a partition as of one commit, in key order, by merging the overlay with
// Pebble. It holds the partition's read lock, which blocks Release.
type viewIterator struct {
	view     *View
	snapshot *viewSnapshot
	disk     pebbleIterator
	prefix   int    // length of the Pebble key prefix
	seekTo   []byte // scratch

	key        string // current row; row is valid until the next step
	row        []byte
	overlayKey string // next overlay row, valid if inOverlay
	overlayRow []byte
	inOverlay  bool
	onDisk     bool // the Pebble iterator is valid

	ctx      context.Context
	steps    int
	deadline time.Time
}

// newIterator opens an iterator. It returns ErrUnseen if the view is not open; the caller should then wake the task's
// worker and wait for Opened.
func (v *View) newIterator(ctx context.Context) (*viewIterator, error) {
	v.lastQuery.Store(time.Now().UnixMilli())
	p := v.part
	p.mu.RLock()
	if !p.held {
		p.mu.RUnlock()
		return nil, ErrReleased
	}
	for {
		m := v.current.Load()
		if m == nil {
			p.mu.RUnlock()
			return nil, ErrUnseen
		}
		it, err := iterate(p, rowKind, "", "")
		if err != nil {
			p.mu.RUnlock()
			return nil, p.storageError("read rows", err)
		}
		// Rows of a later commit reach Pebble only after that commit is published, so an unchanged commit means a
		// consistent read.
		if after := v.current.Load(); after != nil && after.commit == m.commit {
			return &viewIterator{view: v, snapshot: m, disk: it, prefix: len(p.prefix) + 1, ctx: ctx, deadline: time.Now().Add(maxScanTime)}, nil
		}
		if err := it.Close(); err != nil {
			p.mu.RUnlock()
			return nil, p.storageError("read rows", err)
		}
	}
}

const (
	maxScanTime     = 200 * time.Millisecond // per page of results; a scan delays the release of its task
	clockCheckSteps = 256                    // steps between deadline checks
)

func (it *viewIterator) close() error {
	err := it.disk.Close()
	it.view.part.mu.RUnlock()
	if err != nil {
		return it.view.part.storageError("read rows", err)
	}
	return nil
}

// seek moves to the first row whose key is >= key, and reports whether there is one.
func (it *viewIterator) seek(key string) (bool, error) {
	it.seekOnDisk(key)
	it.peek(btreemap.GE(key))
	return it.findVisible()
}

func (it *viewIterator) seekOnDisk(key string) {
	it.seekTo = append(append(append(it.seekTo[:0], it.view.part.prefix...), rowKind), key...)
	it.onDisk = it.disk.SeekGE(it.seekTo)
}

// next moves to the next row.
func (it *viewIterator) next() (bool, error) {
	if it.onDisk && string(it.disk.Key()[it.prefix:]) == it.key {
		it.onDisk = it.disk.Next()
	}
	if it.inOverlay && it.overlayKey == it.key {
		it.peek(btreemap.GT(it.key))
	}
	return it.findVisible()
}

// peek finds the first overlay row within the bound.
func (it *viewIterator) peek(from btreemap.LowerBound[string]) {
	it.inOverlay = false
	for k, row := range it.snapshot.rows.Ascend(from, btreemap.Max[string]()) {
		it.overlayKey, it.overlayRow, it.inOverlay = k, row, true
		return
	}
}

// findVisible moves to the smaller of the overlay and Pebble rows, skipping tombstones and hidden rows.
func (it *viewIterator) findVisible() (bool, error) {
	for it.onDisk || it.inOverlay {
		if err := it.checkDeadline(); err != nil {
			return false, err
		}
		if it.onDisk && len(it.snapshot.cleared) > 0 {
			if prefix := it.snapshot.cleared.prefixOf(string(it.disk.Key()[it.prefix:])); prefix != "" {
				it.seekOnDisk(keys.PrefixEnd(prefix))
				continue
			}
		}
		order := 1 // the overlay row comes first
		if it.onDisk {
			order = -1
			if it.inOverlay {
				order = bytes.Compare(it.disk.Key()[it.prefix:], []byte(it.overlayKey))
			}
		}
		if order < 0 {
			row, err := it.disk.ValueAndErr()
			if err != nil {
				return false, it.view.part.storageError("read rows", err)
			}
			it.key, it.row = string(it.disk.Key()[it.prefix:]), nonNil(row)
		} else {
			it.key, it.row = it.overlayKey, it.overlayRow
		}
		if it.row != nil && (it.snapshot.hides == nil || !it.snapshot.hides(it.key, it.row)) {
			return true, nil
		}
		if order <= 0 {
			it.onDisk = it.disk.Next()
		}
		if order >= 0 {
			it.peek(btreemap.GT(it.overlayKey))
		}
	}
	if err := it.disk.Error(); err != nil {
		return false, it.view.part.storageError("read rows", err)
	}
	return false, nil
}

// nonNil turns a nil Pebble value into an empty one, because nil means a missing row.
func nonNil(row []byte) []byte {
	if row == nil {
		return []byte{}
	}
	return row
}

// errScanTimeout ends a scan that has exceeded maxScanTime. The scan can resume after the current key.
var errScanTimeout = errors.New("the state store scan exceeded its time limit")

func (it *viewIterator) checkDeadline() error {
	if it.steps++; it.steps%clockCheckSteps != 0 {
		return nil
	}
	if it.key != "" && time.Now().After(it.deadline) {
		return errScanTimeout
	}
	return it.ctx.Err()
}

// get calls f with an encoded row, or with nil if it does not exist. f must not retain the bytes.
func (v *View) get(key string, f func(m *viewSnapshot, row []byte) error) error {
	v.lastQuery.Store(time.Now().UnixMilli())
	p := v.part
	p.mu.RLock()
	defer p.mu.RUnlock()
	if !p.held {
		return ErrReleased
	}
	m := v.current.Load()
	if m == nil {
		return ErrUnseen
	}
	_, row, found := m.rows.Get(key)
	if !found {
		// Pebble may already hold the row of a later commit. That is fine: the next query would return it too.
		value, closer, err := lookUp(p, p.key(rowKind, key))
		if errors.Is(err, pebble.ErrNotFound) {
			return f(m, nil)
		} else if err != nil {
			return p.storageError("read a row", err)
		}
		defer closer.Close()
		row = nonNil(value)
	}
	if row != nil && m.hides != nil && m.hides(key, row) {
		row = nil
	}
	return f(m, row)
}

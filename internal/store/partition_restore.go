package store

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/store/keys"
	"github.com/weirstream/weir/internal/store/rowcodec"
)

// A Change is one record of a changelog. A nil Value deletes the key.
type Change struct {
	Key    string
	Value  []byte
	Offset int64 // of the record; 0 if unknown, which delays the purging of the changelog
}

// Restore writes changelog records to the store partition in order and saves pos, the changelog position after the last
// record. Applying the same records twice is safe. sessions must be true if the partition belongs to a session window
// store.
func (p *Partition) Restore(changes []Change, pos Position, sessions bool) error {
	var replayed timedRanges
	for _, c := range changes {
		if t, ok := timesOf(p, sessions, c.Key, c.Value); ok {
			replayed.add(timedRange{c.Offset, t})
		}
	}
	if p.desc.usesJoinFiles() {
		return p.restoreJoin(len(changes), func(i int) (string, []byte) { return changes[i].Key, changes[i].Value }, pos, replayed)
	}
	b := p.newBatch()
	if len(changes) > 0 && p.hasMovingEntries(sessions) {
		changes = lastPerKey(changes)
		if err := b.deleteReplacedEntries(changes, sessions); err != nil {
			return b.discard(err)
		}
	}
	for _, c := range changes {
		if c.Value == nil {
			if err := b.delete(rowKind, c.Key); err != nil {
				return b.discard(err)
			}
			continue
		}
		entry, ok, err := p.indexKeyOf(sessions, c.Key, c.Value)
		if err != nil {
			return p.fail(fmt.Sprintf("restore key %q", c.Key), b.discard(err))
		}
		if ok {
			if err := b.set(indexKind, entry, nil); err != nil {
				return b.discard(err)
			}
		}
		if err := b.set(rowKind, c.Key, c.Value); err != nil {
			return b.discard(err)
		}
	}
	return b.commitReplayed(pos, sessions, replayed)
}

// lastPerKey returns the last change of each key. The result is in key order, in which lookups are cheapest.
func lastPerKey(changes []Change) []Change {
	changes = slices.Clone(changes)
	slices.Reverse(changes)
	slices.SortStableFunc(changes, func(a, b Change) int { return strings.Compare(a.Key, b.Key) })
	return slices.CompactFunc(changes, func(a, b Change) bool { return a.Key == b.Key })
}

// deleteReplacedEntries deletes the time index entries of the stored rows that changes replace or delete.
func (b *batch) deleteReplacedEntries(changes []Change, sessions bool) error {
	return b.p.readIndex(sessions, func(r *indexReader) error {
		for _, c := range changes {
			entry, err := r.entryOf(c.Key)
			if entry != "" {
				err = b.delete(indexKind, entry)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// indexKeyOf returns the time index key of an encoded row, or false if it needs none.
func (p *Partition) indexKeyOf(sessions bool, key string, row []byte) (entry string, ok bool, err error) {
	if sessions {
		last, err := sessionEnd(key, row)
		return orderKey(last, key), true, err
	}
	if p.desc.Kind == SlidingKind {
		n := timeOffset(key)
		if n == len(key) {
			return "", false, fmt.Errorf("malformed sliding window row key %q", key)
		}
		return orderKey(keys.DecodeTime(key[n:]), key), true, nil
	}
	at, ok, err := p.desc.deadline(key, row)
	if !ok || err != nil {
		return "", false, err
	}
	return indexKey(at, key), true, nil
}

// sessionEnd returns the timestamp of the last record of an encoded session.
func sessionEnd(key string, row []byte) (int64, error) {
	if _, err := splitSession(key); err != nil {
		return 0, err
	}
	d := rowcodec.Decoder{Rest: row}
	if flags := d.Begin(); flags&rowcodec.HasLast == 0 {
		return 0, errors.Join(d.Err, errors.New("a stored row of a session window is invalid, so the state directory or the "+
			"changelog is corrupt; "+remedy.DeleteOrRestore))
	}
	d.Varint() // skip the timestamp
	last := keys.DecodeTime(key[len(key)-8:]) + d.Varint()
	return last, d.Err
}

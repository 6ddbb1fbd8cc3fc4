package state

import (
	"errors"
	"fmt"
)

// A Change is one record of a changelog. A nil Value deletes the key.
type Change struct {
	Key   string
	Value []byte
}

// Restore writes changes of the changelog, in its order, into the partition,
// with the position after the last of them. Changes that were written before
// may be written again: the end result is the same. Hints to rows whose
// deadline changed are left behind, and found to be stale later. sessions says
// that the rows are a session store's.
func (p *Partition) Restore(changes []Change, pos Position, sessions bool) error {
	b := p.newBatch()
	for _, c := range changes {
		if c.Value == nil {
			if err := b.delete(rowKind, c.Key); err != nil {
				return b.discard(err)
			}
			continue
		}
		hint, ok, err := p.hint(sessions, c.Key, c.Value)
		if err != nil {
			return p.fail(fmt.Sprintf("restore key %q", c.Key), b.discard(err))
		}
		if ok {
			if err := b.set(indexKind, hint, nil); err != nil {
				return b.discard(err)
			}
		}
		if err := b.set(rowKind, c.Key, c.Value); err != nil {
			return b.discard(err)
		}
	}
	return b.commit(&pos)
}

// hint is the key of the hint that leads to a row, if there is to be one.
func (p *Partition) hint(sessions bool, key string, row []byte) (hint string, ok bool, err error) {
	if sessions {
		last, err := rowLast(key, row)
		return orderKey(last, key), true, err
	}
	if p.desc.Kind == JoinKind {
		side, _, err := splitBuffered(key)
		return sideHint(side, fromSortable(key[max(0, len(key)-12):]), key), err == nil, err
	}
	if p.desc.Kind == SlidingKind {
		n := timeAt(key)
		if n == len(key) {
			return "", false, fmt.Errorf("row key %q names no time", key)
		}
		return orderKey(fromSortable(key[n:]), key), true, nil
	}
	at, ok, err := p.desc.deadline(key, row)
	if !ok || err != nil {
		return "", false, err
	}
	return hintKey(at, key), true, nil
}

// rowLast reads when a session ended from its row's key and bytes.
func rowLast(key string, row []byte) (int64, error) {
	if _, err := splitSession(key); err != nil {
		return 0, err
	}
	d := decoder{b: row}
	if flags := d.begin(); flags&hasLast == 0 {
		return 0, errors.Join(d.err, errors.New("row is not a session's"))
	}
	d.varint() // the time
	last := fromSortable(key[len(key)-8:]) + d.varint()
	return last, d.err
}

package state

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/RaduBerinde/btreemap"
	"github.com/cockroachdb/pebble/v2"
)

// A look is a walk through the rows of a partition as of one commit, in the order of their keys. While it lasts, the
// partition cannot be given up.
type look struct {
	view   *View
	moment *moment
	disk   iterator
	prefix int    // of Pebble's keys
	seekTo []byte // scratch

	key    string // of the row at hand, and its bytes, which are valid until the next step
	row    []byte
	ahead  string // the row of the moment that comes next, and whether there is one
	value  []byte
	more   bool
	onDisk bool // there is one of Pebble's

	ctx   context.Context
	steps int
	until time.Time
}

// look begins a walk. It fails with ErrUnseen if the view has to be opened first: who looked after its task is then to be
// woken, and Opened to be waited for.
func (v *View) look(ctx context.Context) (*look, error) {
	v.asked.Store(time.Now().UnixMilli())
	p := v.part
	p.mu.RLock()
	if !p.held {
		p.mu.RUnlock()
		return nil, ErrReleased
	}
	for {
		m := v.now.Load()
		if m == nil {
			p.mu.RUnlock()
			return nil, ErrUnseen
		}
		it, err := iterate(p, rowKind, "", "")
		if err != nil {
			p.mu.RUnlock()
			return nil, p.broken("read rows", err)
		}
		// Rows that were committed after the moment are written to Pebble after the next one was published.
		if after := v.now.Load(); after != nil && after.commit == m.commit {
			return &look{view: v, moment: m, disk: it, prefix: len(p.prefix) + 1, ctx: ctx, until: time.Now().Add(lookFor)}, nil
		}
		if err := it.Close(); err != nil {
			p.mu.RUnlock()
			return nil, p.broken("read rows", err)
		}
	}
}

const (
	lookFor   = 200 * time.Millisecond // bounds one answer: a task that is to be given up waits for it
	lookEvery = 256                    // steps between two looks at the clock
)

func (l *look) close() error {
	err := l.disk.Close()
	l.view.part.mu.RUnlock()
	if err != nil {
		return l.view.part.broken("read rows", err)
	}
	return nil
}

// seek goes to the first row whose key is not less than key, and reports whether there is one.
func (l *look) seek(key string) (bool, error) {
	l.seekTo = append(append(append(l.seekTo[:0], l.view.part.prefix...), rowKind), key...)
	l.onDisk = l.disk.SeekGE(l.seekTo)
	l.peek(btreemap.GE(key))
	return l.settle()
}

// next goes to the row after the one at hand.
func (l *look) next() (bool, error) {
	if l.onDisk && string(l.disk.Key()[l.prefix:]) == l.key {
		l.onDisk = l.disk.Next()
	}
	if l.more && l.ahead == l.key {
		l.peek(btreemap.GT(l.key))
	}
	return l.settle()
}

// peek finds the moment's first row from a bound on.
func (l *look) peek(from btreemap.LowerBound[string]) {
	l.more = false
	for k, row := range l.moment.rows.Ascend(from, btreemap.Max[string]()) {
		l.ahead, l.value, l.more = k, row, true
		return
	}
}

// settle chooses the next row out of both, and passes over those that are not there.
func (l *look) settle() (bool, error) {
	for l.onDisk || l.more {
		if err := l.pause(); err != nil {
			return false, err
		}
		order := 1 // the moment's row comes first
		if l.onDisk {
			order = -1
			if l.more {
				order = bytes.Compare(l.disk.Key()[l.prefix:], []byte(l.ahead))
			}
		}
		if order < 0 {
			row, err := l.disk.ValueAndErr()
			if err != nil {
				return false, l.view.part.broken("read rows", err)
			}
			l.key, l.row = string(l.disk.Key()[l.prefix:]), there(row)
		} else {
			l.key, l.row = l.ahead, l.value
		}
		if l.row != nil && (l.moment.hides == nil || !l.moment.hides(l.key, l.row)) {
			return true, nil
		}
		if order <= 0 {
			l.onDisk = l.disk.Next()
		}
		if order >= 0 {
			l.peek(btreemap.GT(l.ahead))
		}
	}
	if err := l.disk.Error(); err != nil {
		return false, l.view.part.broken("read rows", err)
	}
	return false, nil
}

// there tells an empty row of Pebble's from one that is not there.
func there(row []byte) []byte {
	if row == nil {
		return []byte{}
	}
	return row
}

// errPause says that a walk has taken as long as one may. It can go on after the key at hand, which is that of no row.
var errPause = errors.New("the answer takes too long")

func (l *look) pause() error {
	if l.steps++; l.steps%lookEvery != 0 {
		return nil
	}
	if l.key != "" && time.Now().After(l.until) {
		return errPause
	}
	return l.ctx.Err()
}

// get calls f with the bytes of one row, which it must not keep, if it is there.
func (v *View) get(key string, f func(m *moment, row []byte) error) error {
	v.asked.Store(time.Now().UnixMilli())
	p := v.part
	p.mu.RLock()
	defer p.mu.RUnlock()
	if !p.held {
		return ErrReleased
	}
	m := v.now.Load()
	if m == nil {
		return ErrUnseen
	}
	_, row, found := m.rows.Get(key)
	if !found {
		// Pebble may have the row as of a later commit by now, which is as good: the next question would be answered so.
		value, closer, err := lookUp(p, p.key(rowKind, key))
		if errors.Is(err, pebble.ErrNotFound) {
			return f(m, nil)
		} else if err != nil {
			return p.broken("read a row", err)
		}
		defer closer.Close()
		row = there(value)
	}
	if row != nil && m.hides != nil && m.hides(key, row) {
		row = nil
	}
	return f(m, row)
}

package state

import (
	"context"
	"errors"
	"math"

	"github.com/weirstream/weir/window"
)

// A Selection says which rows of a View are wanted.
type Selection struct {
	ByKey      bool   // those of Key only
	Key        []byte //
	From, To   []byte // else those whose keys are in [From, To); nil is open
	Start, End int64  // and of windows those that begin in [Start, End), of sessions those that have a part in it; ms
	Piece      string // of a Pieces store: the entries that Key has in that piece, whose own keys are in [From, To)
	After      []byte // Page.Next, to go on
	Limit      int    // rows; at most MaxSelected, which 0 stands for

	prefix string // of the keys of such entries
}

// Bounds of one page.
const (
	MaxSelected      = 10_000  // rows
	maxSelectedBytes = 4 << 20 // of keys and values, unless the first row has more
)

// A Selected is a row as it was committed.
type Selected struct {
	Key    []byte
	Window window.Span // of windows and sessions
	Value  []byte
	Time   int64 // event time of the latest record that went in, ms; NoTime if the store does not keep it
}

// NoTime is Selected.Time of rows without one.
const NoTime = math.MinInt64

// A Page is what one look at a View shows: rows as of one commit.
type Page struct {
	Rows      []Selected
	Next      []byte // where to go on; nil if that was all
	Watermark int64  // of that commit, ms; math.MinInt64 if there was none
}

// Select returns committed rows, in the order in which they are stored: by key, or by window and key. It fails with
// ErrUnseen if the view has to be opened first: whoever runs the task is then to call Show, and Opened to be waited for.
func (v *View) Select(ctx context.Context, s Selection) (Page, error) {
	if s.Limit <= 0 || s.Limit > MaxSelected {
		s.Limit = MaxSelected
	}
	l, err := v.look(ctx)
	if err != nil {
		return Page{}, err
	}
	p, err := l.page(&s)
	return p, errors.Join(err, l.close())
}

// Get is Select for the one row that a key has in a key-value store.
func (v *View) Get(key string) (p Page, err error) {
	err = v.get(key, func(m *moment, row []byte) error {
		p.Watermark = m.watermark
		if row == nil {
			return nil
		}
		r := Selected{Key: []byte(key)}
		err := m.layout.fill(&r, row)
		p.Rows = []Selected{r}
		return err
	})
	return p, err
}

// page collects the rows of a selection until there are enough.
func (l *look) page(s *Selection) (Page, error) {
	p, size := Page{Watermark: l.moment.watermark}, 0
	from := l.moment.layout.begin(s)
	if s.After != nil {
		from = max(from, nextKey(string(s.After)))
	}
	last := "" // the key of the last row
	ok, err := l.seek(from)
	for ok && err == nil {
		var r Selected
		picked, next := l.moment.layout.pick(s, l, &r)
		switch {
		case picked && (len(p.Rows) == s.Limit || size >= maxSelectedBytes):
			p.Next = []byte(last)
			return p, nil
		case picked:
			if err := l.moment.layout.fill(&r, l.row); err != nil {
				return p, l.view.part.fail("read a row", err)
			}
			if err := l.joinChunks(&r); err != nil {
				return p, l.view.part.fail("read a history", err)
			}
			p.Rows, last = append(p.Rows, r), l.key
			size += len(r.Key) + len(r.Value)
			ok, err = l.next()
		case next == "":
			return p, nil
		default:
			ok, err = l.seek(max(next, nextKey(l.key)))
		}
	}
	if errors.Is(err, errPause) {
		p.Next, err = []byte(l.key), nil
	}
	return p, err
}

// storedRows are as appendRow makes them.
type storedRows struct{}

func (storedRows) fill(r *Selected, row []byte) error {
	d := decoder{b: row}
	flags := d.begin()
	r.Time = d.varint()
	if flags&hasLast != 0 {
		d.varint()
	}
	if flags&hasShown != 0 {
		d.varint()
	}
	if flags&hasHeaders != 0 {
		d.skipHeaders()
	}
	r.Value = append([]byte{}, d.b...)
	return d.err
}

func (d *decoder) skipHeaders() {
	for n := d.uvarint(); n > 0 && d.err == nil; n-- {
		d.take(int64(d.uvarint()))
		d.take(max(d.varint(), 0))
	}
}

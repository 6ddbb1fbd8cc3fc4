package dlq

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A Census counts the open letters of a topic, again and again. It reads each
// record once, and remembers a bounded part of what it saw.
type Census struct {
	topic Topic
	parts map[int32]*tally
}

// NewCensus returns a census of the topic of that name that has counted nothing.
func NewCensus(client *kgo.Client, name string) *Census {
	return &Census{topic: Topic{Name: name, client: client, admin: kadm.NewClient(client)}, parts: map[int32]*tally{}}
}

// Count reads what has been written since it was last called, and returns how many
// letters are open, and since when the oldest of them has waited; zero if there is
// none.
func (c *Census) Count(ctx context.Context) (open int64, oldest time.Time, err error) {
	start, end, err := c.topic.bounds(ctx)
	if err != nil {
		return 0, oldest, err
	}
	for more := true; more; {
		c.topic.start, c.topic.end = map[int32]int64{}, end
		for p := range end {
			if c.parts[p] == nil {
				c.parts[p] = &tally{}
			}
			c.topic.start[p] = c.parts[p].resume(start[p], end[p])
		}
		if err := c.topic.read(ctx, func(r *kgo.Record) error { c.parts[r.Partition].read(r); return nil }); err != nil {
			c.parts = map[int32]*tally{} // how far it came is not known
			return 0, oldest, err
		}
		more = false
		for p, t := range c.parts {
			t.next = max(t.next, end[p])
			more = more || t.forgot()
		}
	}
	for _, t := range c.parts {
		open += int64(len(t.open)) + t.more
		if len(t.open) > 0 && (oldest.IsZero() || t.open[0].since.Before(oldest)) {
			oldest = t.open[0].since
		}
	}
	return open, oldest, nil
}

// mostKnown is how many open letters of a partition are remembered one by one.
const mostKnown = 10_000

// A tally is what a census knows of a partition: the first of the open letters one
// by one, and of those behind them their number.
type tally struct {
	next  int64 // offset of the next record to read
	open  []waiting
	known int64 // the offset of the last letter that was remembered
	more  int64
}

// A waiting is an open letter.
type waiting struct {
	offset int64
	since  time.Time
}

// resume returns where to read on in a partition with these bounds: what was
// deleted is forgotten.
func (t *tally) resume(start, end int64) int64 {
	if end < t.next || t.more > 0 && start > t.known+1 { // another topic of that name, or it is not known what is left
		*t = tally{}
	}
	t.open = slices.DeleteFunc(t.open, func(w waiting) bool { return w.offset < start })
	if t.forgot() {
		t.next, t.more = t.known+1, 0
	}
	t.next = max(t.next, start)
	return t.next
}

// forgot reports whether letters are open of which none is known: they must be
// read again.
func (t *tally) forgot() bool { return len(t.open) == 0 && t.more > 0 }

func (t *tally) read(r *kgo.Record) {
	if _, isMark := header(r, markHeader); isMark {
		list, _ := header(r, offsetsHeader)
		for _, s := range parseRanges(list) {
			t.close(s)
		}
		return
	}
	if t.more > 0 || len(t.open) == mostKnown {
		t.more++
		return
	}
	t.open, t.known = append(t.open, waiting{r.Offset, r.Timestamp}), r.Offset
}

// close takes letters away that a mark closes. Each is closed by one mark, and
// everything in a mark's ranges is a letter.
func (t *tally) close(s span) {
	t.open = slices.DeleteFunc(t.open, func(w waiting) bool { return s.from <= w.offset && w.offset <= s.to })
	if t.more > 0 {
		t.more -= min(max(s.to-max(s.from, t.known+1)+1, 0), t.more) // a corrupt mark may declare any range
	}
}

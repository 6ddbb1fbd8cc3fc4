package operator

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/data/callhooks"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// Over is the processor for lag and aggregates with OVER.
//
// It follows SortByTime, which leaves the rows of one millisecond in the order of their arrival. They wait here for a timer, which sorts
// them by ORDER BY and finds their peers. A task fires one deadline at a time, so that happens before the next millisecond is released.
type Over struct {
	node    *plan.Over
	frames  []*frame
	waiting *state.Value[entries]      // the first row, and the number of others
	others  *state.Map[int64, entries] // by arrival
	timer   *stream.Timer
}

// NewOver returns the constructor of a node's processor.
func NewOver(node *plan.Over) func(*stream.Operator) *Over {
	return func(op *stream.Operator) *Over {
		op.ComputedOutput()
		o := &Over{node: node, frames: newFrames(op, node), waiting: op.Value[entries]("waiting"), others: op.Map[int64, entries]("tied")}
		o.timer = op.Timer("emit", o.emitWaiting)
		return o
	}
}

// Process holds a row until its millisecond is complete.
func (o *Over) Process(ctx *context, r record) error {
	if c := o.node.Closing; c != nil && callhooks.Of(ctx).SkipsWindow(boundOf(c, r.Value.New)+c.FromMs) {
		return nil
	}
	row := single(entry{Row: r.Value.New, Count: 1})
	if head, ok := o.waiting.Get(); ok {
		o.others.Put(head.More, row)
		o.waiting.Set(entries{head.List, head.More + 1})
	} else {
		o.waiting.Set(row)
	}
	o.timer.Set(r.Time.Add(time.Millisecond))
	return nil
}

// A sortedRow is a row with the bytes by which it sorts. Peers have the same key, and their identities decide between them, so that
// results do not depend on the order of arrival.
type sortedRow struct {
	row           value.Row
	key, identity []byte
}

// takeWaiting removes the waiting rows, and returns them in order.
func (o *Over) takeWaiting() []sortedRow {
	head, ok := o.waiting.Get()
	if !ok {
		return nil
	}
	o.waiting.Clear()
	rows := append(make([]sortedRow, 0, 1+head.More), sortedRow{row: head.List[0].Row})
	if head.More == 0 {
		return rows
	}
	for i := range head.More {
		other, _ := o.others.Get(i)
		o.others.Delete(i)
		rows = append(rows, sortedRow{row: other.List[0].Row})
	}
	var scratch []byte
	for i := range rows {
		r := &rows[i]
		for _, by := range o.node.Order {
			r.key = value.AppendSortKey(r.key, r.row[by.Slot], by.Descending, by.NullsFirst)
		}
		scratch = identity(scratch, r.row)
		r.identity = slices.Clone(scratch)
	}
	slices.SortFunc(rows, func(a, b sortedRow) int {
		return cmp.Or(bytes.Compare(a.key, b.key), bytes.Compare(a.identity, b.identity))
	})
	return rows
}

func (o *Over) emitWaiting(ctx *context, _ string, _ time.Time) error {
	for _, f := range o.frames {
		f.load()
	}
	for rows := o.takeWaiting(); len(rows) > 0; {
		n := 1
		for n < len(rows) && bytes.Equal(rows[n].key, rows[0].key) {
			n++
		}
		o.emitPeers(ctx, rows[:n])
		rows = rows[n:]
	}
	for _, f := range o.frames {
		f.save()
	}
	return nil
}

func (o *Over) emitPeers(ctx *context, peers []sortedRow) {
	micros := peers[0].row[o.node.Order[0].Slot].Micros()
	ctx.SetTime(time.UnixMilli(plan.FloorDiv(micros, 1000) + o.node.ShiftMs))
	for _, f := range o.frames {
		if f.Range {
			f.advance(micros, peers)
		}
	}
	for i, peer := range peers {
		out := make(value.Row, len(peer.row)+len(o.node.Calls))
		results := out[copy(out, peer.row):]
		var err error
		for _, f := range o.frames {
			if !f.Range {
				f.advance(f.position+1, peers[i:i+1])
			}
			err = cmp.Or(err, f.results(peer.row, results))
		}
		if err != nil {
			out = nil
		}
		emit(ctx, nil, out, failure(o.node.Owner, peer.row, err))
	}
}

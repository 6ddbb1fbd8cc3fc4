package operator

import (
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// A frameMethod is a way to keep the results of a frame, at an amortized cost per row that does not depend on the frame's size.
type frameMethod uint8

const (
	accumulating frameMethod = iota // rows never leave the frame, or all at once
	subtracting                     // the queue has the arguments of all rows, to remove them from the aggregates again
	monotonic                       // for one min or max, the queue has the values that are better than all later ones
	lagging                         // the queue has the arguments of all rows, and the first has the results
)

func methodOf(c plan.OverCall) frameMethod {
	switch {
	case c.Aggregate == nil:
		return lagging
	case c.Frame.Preceding <= 0:
		return accumulating
	case c.Aggregate.Remove == nil:
		return monotonic
	}
	return subtracting
}

// A frame computes the calls that have the same plan.Frame and method. Between load and save, its fields are those of one partition.
type frame struct {
	plan.Frame
	method frameMethod
	calls  []frameCall
	head   *state.Value[Accumulator] // the fields below

	position int64 // of the current row: its number or, with Range, its time in microseconds
	queue    frameQueue
	states   []value.Value
}

type frameCall struct {
	plan.OverCall
	result   int // its index in plan.Over.Calls
	from, to int // its part of frame.states
}

func newFrames(op *stream.Operator, node *plan.Over) (frames []*frame) {
	for result, c := range node.Calls {
		method := methodOf(c)
		i := slices.IndexFunc(frames, func(f *frame) bool { return f.Frame == c.Frame && f.method == method })
		if i < 0 || method == monotonic {
			i = len(frames)
			frames = append(frames, &frame{Frame: c.Frame, method: method})
			frames[i].declare(op, fmt.Sprint("frame-", i+1), node.Closing)
		}
		f, from := frames[i], len(frames[i].states)
		if method == accumulating || method == subtracting {
			f.states = make([]value.Value, from+c.Aggregate.Width)
		}
		f.calls = append(f.calls, frameCall{c, result, from, len(f.states)})
	}
	return frames
}

// declare declares state that expires when no later row can need it. A timer could not remove it: the end of a bounded run fires all
// timers, and the next run continues the frames.
//
// With a RANGE of 1 hour and rows at 9:00 and 10:00, the head is needed until 11:00. A row at that time must still subtract the one from
// 9:00, so the queue is kept twice as long.
func (f *frame) declare(op *stream.Operator, name string, closing *plan.Closing) {
	var headTTL, queueTTL time.Duration
	if closing != nil {
		headTTL = time.Duration(closing.AfterMs-closing.FromMs) * time.Millisecond
		queueTTL = headTTL
	}
	length := time.Duration(f.Preceding/1000+2) * time.Millisecond // rounded up, and including its end
	if f.Range && f.Preceding > 0 && (closing == nil || 2*length < queueTTL) {
		headTTL, queueTTL = length, 2*length
	}
	f.head = op.Value[Accumulator](name, state.TTL(headTTL))
	if f.method == accumulating {
		return
	}
	f.queue = frameQueue{elements: op.Map[int64, Accumulator](name+"-rows", state.TTL(queueTTL))}
	if !f.Range {
		f.queue.capacity = f.Preceding + 1
	}
}

func (f *frame) load() {
	const counters = 3
	head, ok := f.head.Get()
	if !ok {
		head = make(Accumulator, counters+len(f.states))
	}
	f.position, f.queue.first, f.queue.end, f.states = head[0].Int(), head[1].Int(), head[2].Int(), head[counters:]
	f.queue.width = 1 + len(f.calls)
}

func (f *frame) save() {
	if f.Preceding != 0 {
		counters := Accumulator{value.NewBigInt(f.position), value.NewBigInt(f.queue.first), value.NewBigInt(f.queue.end)}
		store.Adopt((*store.Value[Accumulator])(f.head), append(counters, f.states...))
	}
}

// advance moves the end of the frame to some rows, which all have the given position.
func (f *frame) advance(position int64, rows []sortedRow) {
	f.position = position
	if f.Preceding == 0 {
		clear(f.states)
	} else if f.method != accumulating {
		f.queue.dropBefore(position-f.Preceding, f.subtract)
	}
	for _, r := range rows {
		f.add(r.row)
	}
}

func (f *frame) subtract(args []value.Value) {
	for i, c := range f.calls {
		if f.method == subtracting && !args[i].IsNull() {
			c.Aggregate.Remove(f.states[c.from:c.to], args[i])
		}
	}
}

func (f *frame) add(row value.Row) {
	args := make([]value.Value, 0, 4)
	for _, c := range f.calls {
		v := row[c.Slots[0]]
		if c.from < c.to && !v.IsNull() {
			c.Aggregate.Add(f.states[c.from:c.to], v)
		}
		args = append(args, v)
	}
	switch {
	case f.Preceding <= 0:
	case f.method != monotonic:
		f.queue.push(f.position, args)
	case !args[0].IsNull():
		f.dropSuperseded(args[0])
		f.queue.push(f.position, args)
	}
}

// dropSuperseded drops the values that can no longer be the result once v is in the frame. One value can supersede the whole frame, and
// everything that a call reads stays in memory, so it searches in growing steps.
func (f *frame) dropSuperseded(v value.Value) {
	q := &f.queue
	isSuperseded := func(i int64) bool {
		best := q.args(i)
		f.calls[0].Aggregate.Add(best, v)
		return value.Identical(best[0], v)
	}
	step := int64(1)
	for ; q.end-step >= q.first && isSuperseded(q.end-step); step *= 2 {
		q.end -= step
	}
	from := max(q.first, q.end-step+1)
	q.end = from + int64(sort.Search(int(q.end-from), func(i int) bool { return isSuperseded(from + int64(i)) }))
}

// results sets the results of the calls for the current row.
func (f *frame) results(row value.Row, results []value.Value) (err error) {
	queued := f.queue.end - f.queue.first
	for i, c := range f.calls {
		switch {
		case c.from < c.to:
			if results[c.result], err = c.Aggregate.Result(f.states[c.from:c.to]); err != nil {
				return err
			}
		case f.Preceding == 0:
			results[c.result] = row[c.Slots[0]]
		case f.method == monotonic && queued > 0, f.method == lagging && queued > f.Preceding:
			results[c.result] = f.queue.args(f.queue.first)[i]
		case len(c.Slots) > 1:
			results[c.result] = row[c.Slots[1]]
		}
	}
	return nil
}

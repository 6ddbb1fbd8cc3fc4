package operator

import (
	"bytes"
	"fmt"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
)

// A ForeignLeft tells what becomes of the rows of the left table of a join by a
// foreign key.
type ForeignLeft[K, V, K2, O any] struct {
	Spec    Spec[K, V, int64] // of the store that keeps the number of the last message
	Foreign serde.Serde[K2]
	Refers  func(KeyedEntry[K, V]) (K2, bool)
	Alone   func(KeyedEntry[K, V]) O // of a row that refers to nothing; nil: it makes no result

	Subscribe flow.Push[K2, Subscription[V]] // to the row that is referred to
	Tell      flow.Push[K, Report[O]]        // to where results are kept
}

// foreignLeft is the operator for one task.
type foreignLeft[K, V, K2, O any] struct {
	base[K, V, int64]
	*numbers
	user ForeignLeft[K, V, K2, O]
	buf  [2][]byte // scratch
}

// A reference is what a row refers to.
type reference[K2 any] struct {
	key     K2
	encoded []byte
	refers  bool
	present bool // there is a row
}

// Open makes the operator for a task.
func (l ForeignLeft[K, V, K2, O]) Open(t *flow.Task) (flow.Push[K, Change[V]], error) {
	last, err := openNumbers(t, int(l.Spec.Node), l.Spec.Descriptor)
	if err != nil {
		return nil, err
	}
	if copyRow, refers := rowCopier[K, V](), l.Refers; copyRow != nil {
		l.Refers = func(row KeyedEntry[K, V]) (K2, bool) { return refers(copyRow.Of(row)) }
		l.Alone = onCopy(l.Alone, copyRow)
	}
	op := &foreignLeft[K, V, K2, O]{base: base[K, V, int64]{Spec: l.Spec}, numbers: last, user: l}
	t.Register(last)
	return op.push, nil
}

func (op *foreignLeft[K, V, K2, O]) push(c *flow.Context, k K, ch Change[V]) {
	key, ok := op.keyed(c, k)
	if !ok {
		return
	}
	was, is := op.reference(c, 0, k, ch.Old), op.reference(c, 1, k, ch.New)
	if c.Err != nil || !was.present && !is.present {
		return
	}
	n, err := op.next(c)
	if err != nil {
		c.Fail(err)
		return
	}
	same := was.refers && is.refers && bytes.Equal(was.encoded, is.encoded)
	if was.refers && !same {
		op.subscribe(c, was.key, Subscription[V]{Key: key, From: c.Task.Partition, Number: n, Ends: true})
	}
	ms, headers := c.Time, c.Headers
	report := Report[O]{From: c.Task.Partition, Number: n, Kind: reportGone}
	if is.present {
		c.Time, c.Headers = ch.New.notBefore(ms), ch.New.Headers
		report.Kind = reportMoved
	}
	if is.present && !is.refers {
		report.Kind = reportNone
		if op.user.Alone != nil {
			if report.Value, ok = call(c, op.Policy, op.base.Spec.Node, op.user.Alone, KeyedEntry[K, V]{k, ch.New}); ok {
				report.Kind = reportResult
			}
		}
	}
	if !same && c.Err == nil { // else the row that is referred to says it all
		op.user.Tell(c, k, report)
	}
	if is.refers && c.Err == nil {
		op.subscribe(c, is.key, Subscription[V]{Key: key, From: c.Task.Partition, Number: n, Left: ch.New.Value})
	}
	c.Time, c.Headers = ms, headers
}

func (op *foreignLeft[K, V, K2, O]) subscribe(c *flow.Context, to K2, s Subscription[V]) {
	raw := c.RawKey
	c.RawKey = nil
	op.user.Subscribe(c, to, s)
	c.RawKey = raw
}

// reference is what a row refers to: the old one at 0, the new one at 1. A row for
// which the function fails counts as none.
func (op *foreignLeft[K, V, K2, O]) reference(c *flow.Context, at int, k K, e Entry[V]) (r reference[K2]) {
	if !e.Present {
		return r
	}
	f := func(row KeyedEntry[K, V]) bool {
		r.key, r.refers = op.user.Refers(row)
		return true
	}
	if at == 0 {
		_, r.present = quietly(c, op.Policy, op.base.Spec.Node, f, KeyedEntry[K, V]{k, e})
	} else {
		_, r.present = call(c, op.Policy, op.base.Spec.Node, f, KeyedEntry[K, V]{k, e})
	}
	if r.refers = r.refers && r.present; !r.refers {
		return r
	}
	var err error
	if op.buf[at], err = op.user.Foreign.Append(op.buf[at][:0], r.key); err != nil {
		c.Fail(fmt.Errorf("operator %s: cannot encode a foreign key: %w", c.Task.Names[op.base.Spec.Node], err))
	}
	r.encoded = op.buf[at]
	return r
}

// next is the number of the next message. Numbers rise with the clock, so that
// those of a life that was not committed are lower, where that is not undone
// (at_least_once), and never fall if the clock does.
func (op *foreignLeft[K, V, K2, O]) next(c *flow.Context) (int64, error) {
	n := int64(0)
	err := op.set(nil, func(last int64) int64 {
		n = max(last+1, c.Task.Now()<<16)
		return n
	})
	return n, err
}

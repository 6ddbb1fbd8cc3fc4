package operator

import (
	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
)

// A CombineSpec configures Stream.Combine.
type CombineSpec[K, V, A any] struct {
	Node   int32
	Policy *flow.Policy // for keys that cannot be encoded
	Key    serde.Serde[K]
	Add    func(a A, v V, existed bool) A
	Emit   func(a A, emit func(V))
	Passes func(v V, watermark int64) bool // optional
	Next   flow.Push[K, V]
	Topic  *flow.Topic // the repartition topic that Next writes, or nil

	// EmitsPartials is set if the emitted values are partial aggregates. Without a Target, every value then passes.
	EmitsPartials bool
	Target        *flow.PartialTarget
}

type combinedRow[K, A any] struct {
	fold
	k K
	a A
}

type combiner[K, V, A any] struct {
	CombineSpec[K, V, A]
	buffer  *foldBuffer
	rows    []combinedRow[K, A]
	copyKey deepcopy.Func[K] // it may point into a value that Add changes
}

// Combine creates a task's operator that folds the values of each key until the next flush.
func Combine[K, V, A any](t *flow.Env, s CombineSpec[K, V, A]) flow.Push[K, V] {
	op := &combiner[K, V, A]{CombineSpec: s, copyKey: deepcopy.For[K]()}
	op.buffer = newFoldBuffer(t, s.Node, &op.rows, s.Target)
	if s.EmitsPartials && s.Target == nil {
		return s.Next
	}
	op.buffer.at = func(i int) *fold {
		if i == len(op.rows) {
			op.rows = append(op.rows, combinedRow[K, A]{})
		}
		return &op.rows[i].fold
	}
	var (
		c   *flow.Context
		row *combinedRow[K, A]
	)
	forward := func(v V) {
		if c.Err == nil {
			s.Next(c, row.k, v)
			c.Operator = s.Node
		}
	}
	op.buffer.emit = func(current *flow.Context, i int) {
		c, row, current.Operator = current, &op.rows[i], s.Node
		s.Emit(row.a, forward)
		*row, row = combinedRow[K, A]{fold: row.fold}, nil
	}
	return op.push
}

func (op *combiner[K, V, A]) push(c *flow.Context, k K, v V) {
	b := op.buffer
	if c.NullKey || b.mode() == flow.Off && op.EmitsPartials {
		op.Next(c, k, v)
		return
	}
	var err error
	if b.key, err = op.Key.Append(b.key[:0], k); err != nil {
		rejectUnencodableKey(c, op.Policy, op.Node, err)
		return
	}
	c.Operator = op.Node
	passes := c.Deleted || op.Passes != nil && op.Passes(v, c.Carried)
	if passes || b.needsOrigin(c, op.Topic) {
		op.pushAlone(c, k, v, passes)
		return
	}
	if c.Env.Watch != nil {
		defer c.Env.Watch.Time(op.Node)()
	}
	i := b.rowOf(len(b.key))
	r := &op.rows[i]
	if r.window != c.Window {
		b.emitRow(c, i)
	}
	if r.records == 0 {
		r.k = op.copyKey.Of(k)
	}
	r.a = op.Add(r.a, v, r.records > 0)
	b.added(c, i, &r.fold)
}

// pushAlone forwards a record with its own metadata, after what its key has buffered.
func (op *combiner[K, V, A]) pushAlone(c *flow.Context, k K, v V, unchanged bool) {
	if i, ok := op.buffer.find(op.buffer.key); ok {
		op.buffer.emitRow(c, i)
	}
	forward := func(v V) {
		if c.Err == nil {
			op.Next(c, k, v)
		}
	}
	if unchanged || op.EmitsPartials {
		forward(v)
		return
	}
	var zero A
	op.Emit(op.Add(zero, v, false), forward)
}

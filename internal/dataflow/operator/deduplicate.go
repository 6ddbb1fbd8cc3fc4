package operator

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// Deduplicate drops values whose id was seen under their key at a time that is
// less than Within from theirs.
//
// A record is late, and cannot be judged, at a watermark of its time + Within.
// One that is not late may be as near as Within to one that was seen up to twice
// that long ago: for so long are ids kept.
type Deduplicate[K, V, ID any] struct {
	Spec[K, V, Seen]
	Within int64 // ms
	ID     func(V) ID
	IDs    serde.Serde[ID]
	Next   flow.Push[K, V]
}

// Seen are the times at which an id has passed, besides the latest, which is its
// row's, ms.
type Seen []int64

// SeenSerde encodes Seen.
type SeenSerde struct{}

// Append implements serde.Serde.
func (SeenSerde) Append(dst []byte, s Seen) ([]byte, error) {
	for _, ms := range s {
		dst = binary.AppendVarint(dst, ms)
	}
	return dst, nil
}

var errSeen = errors.New("the times of an id are cut short")

// Decode implements serde.Serde.
func (SeenSerde) Decode(src []byte) (Seen, error) {
	var s Seen
	for len(src) > 0 {
		ms, n := binary.Varint(src)
		if n <= 0 {
			return nil, errSeen
		}
		s, src = append(s, ms), src[n:]
	}
	return s, nil
}

// Describe says what the serde writes.
func (SeenSerde) Describe() string { return "times" }

// deduplicate is the operator for one task.
type deduplicate[K, V, ID any] struct {
	aggregate[K, V, Seen]
	user  Deduplicate[K, V, ID]
	retry deepcopy.Func[V]
	row   []byte // scratch
}

// Open makes the operator for a task.
func (d Deduplicate[K, V, ID]) Open(t *flow.Task) (flow.Push[K, V], error) {
	store, err := openKeyValue(t, d.Spec)
	if err != nil {
		return nil, err
	}
	op := &deduplicate[K, V, ID]{
		aggregate: aggregate[K, V, Seen]{base[K, V, Seen]{Spec: d.Spec}, newExpiring(store, d.Node)}, user: d,
		retry: retryCopier[V](d.Policy),
	}
	t.Register(op)
	return op.push, nil
}

func (op *deduplicate[K, V, ID]) push(c *flow.Context, k K, v V) {
	key, ok := op.valued(c, k)
	if !ok {
		return
	}
	id, ok := callOwned(c, op.Policy, op.Spec.Node, op.user.ID, &v, op.retry)
	if !ok {
		return
	}
	if c.Time <= flow.Behind(op.now(c), op.user.Within) {
		op.drop(c, k, v, flow.Late)
		return
	}
	op.row = append(binary.AppendUvarint(op.row[:0], uint64(len(key))), key...)
	var err error
	if op.row, err = op.user.IDs.Append(op.row, id); err != nil {
		c.Reject(op.Policy, op.Spec.Node, flow.Failed, fmt.Errorf("cannot encode the id: %w", err), 1)
		return
	}
	r, existed, err := op.store.Upsert(op.row)
	if err != nil {
		c.Fail(err)
		return
	}
	if existed && op.seen(r, c.Time) {
		op.drop(c, k, v, flow.Duplicate)
		return
	}
	op.note(c, r, existed)
	op.user.Next(c, k, v)
}

// drop discards a record, unless it passed before, failed downstream and is now redriven.
func (op *deduplicate[K, V, ID]) drop(c *flow.Context, k K, v V, why flow.Reason) {
	if c.Readmits(op.Spec.Node) {
		op.user.Next(c, k, v)
		return
	}
	c.Drop(op.Spec.Node, why)
}

// seen reports whether the id has passed at a time that is near enough.
func (op *deduplicate[K, V, ID]) seen(r *state.Row[Seen], ms int64) bool {
	near := func(at int64) bool { return uint64(max(at, ms))-uint64(min(at, ms)) < uint64(op.user.Within) }
	if near(r.Time) {
		return true
	}
	for _, at := range r.Value {
		if near(at) {
			return true
		}
	}
	return false
}

// note adds a time at which the id has passed, and forgets those that no record
// can be near to any more.
func (op *deduplicate[K, V, ID]) note(c *flow.Context, r *state.Row[Seen], existed bool) {
	var others Seen
	if existed {
		past := flow.Behind(op.now(c), 2*op.user.Within)
		for _, at := range append(Seen{r.Time}, r.Value...) {
			if at > past {
				others = append(others, at)
			}
		}
	}
	latest := c.Time
	for i, at := range others {
		if at > latest {
			latest, others[i] = at, latest
		}
	}
	r.Time, r.Value = latest, others
	op.touch(c, r)
}

// Flush implements flow.Stateful.
func (op *deduplicate[K, V, ID]) Flush(_ *flow.Context, commit, _ int64) error {
	return op.store.Flush(commit, nil)
}

// Each implements flow.Stateful: with keys and ids as they are encoded.
func (op *deduplicate[K, V, ID]) Each(f func(key any, w window.Span, value any) bool) error {
	return op.store.All(func(key string, r *state.Row[Seen]) bool {
		return f(key, window.Span{}, append([]int64{r.Time}, r.Value...))
	})
}

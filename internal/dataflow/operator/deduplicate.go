package operator

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// Deduplicate drops a record if one with the same key and ID was accepted less than Within apart in event time.
//
// A record is late once the watermark reaches its time + Within. An on-time record can therefore duplicate one that is
// up to 2*Within behind the watermark, so IDs are retained that long.
type Deduplicate[K, V, ID any] struct {
	Spec[K, V, Seen]
	Within int64 // ms
	ID     Extractor[K, V, ID]
	IDs    serde.Serde[ID]
	Next   flow.Push[K, V]
}

// Seen holds the earlier event times at which an ID was accepted, in ms. The latest is the row's timestamp.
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

var errSeen = errors.New("truncated timestamp list in the deduplication store")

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

// Describe returns the name of the encoding, which is stored for compatibility checks.
func (SeenSerde) Describe() string { return "times" }

// deduplicate is the operator for one task.
type deduplicate[K, V, ID any] struct {
	timedGuard[K, V, Seen]
	user  Deduplicate[K, V, ID]
	retry deepcopy.Func[V]
	row   []byte // scratch

	history *replayHistory // nil with transactions
}

// Open creates the operator instance for one task.
func (d Deduplicate[K, V, ID]) Open(t *flow.Env) (flow.Push[K, V], error) {
	op := &deduplicate[K, V, ID]{user: d}
	if err := op.open(t, d.Spec); err != nil {
		return nil, err
	}
	op.retry = retryCopier[V](d.Policy)
	if t.AtLeastOnce {
		op.history = newReplayHistory()
		op.expired = op.history.noteExpired
	}
	t.Register(op)
	return op.push, nil
}

func (op *deduplicate[K, V, ID]) push(c *flow.Context, k K, v V) {
	key, id, ok := extract(c, &op.base, &op.user.ID, k, &v, op.retry)
	if !ok {
		return
	}
	isLate := c.Time <= flow.Behind(op.latenessWatermark(c), op.user.Within)
	if isLate && (c.Replays(op.Spec.Node) || !c.HasConsent(flow.MayBeDuplicate)) {
		op.drop(c, k, v, flow.Late)
		return
	}
	op.row = append(binary.AppendUvarint(op.row[:0], uint64(len(key))), key...)
	var err error
	if op.row, err = op.user.IDs.Append(op.row, id); err != nil {
		c.Reject(op.Policy, op.Spec.Node, flow.Failed, fmt.Errorf("cannot encode the deduplication ID: %w", err), 1)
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
	op.remember(c, r, existed)
	op.user.Next(c, k, v)
}

// drop discards a record, unless it passed before, failed downstream and is now redriven.
func (op *deduplicate[K, V, ID]) drop(c *flow.Context, k K, v V, reason flow.Reason) {
	if c.Replays(op.Spec.Node) {
		op.user.Next(c, k, v)
		return
	}
	c.Drop(op.Spec.Node, reason)
	if reason == flow.Late {
		c.Return(op.Spec.Node, reason, flow.MayBeDuplicate)
	}
}

// seen reports whether the ID was accepted less than Within from ms.
func (op *deduplicate[K, V, ID]) seen(r *store.Row[Seen], ms int64) bool {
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

// maxTimesAhead limits the times that an ID keeps for records with a lower carried watermark than the current one. Without it, the row of
// a recurring ID would grow for as long as a silent partition stalls the task's watermark.
const maxTimesAhead = 256

// remember records the current event time for the ID and prunes times that can no longer match.
func (op *deduplicate[K, V, ID]) remember(c *flow.Context, r *store.Row[Seen], existed bool) {
	var known, others Seen
	if existed {
		known = append(Seen{r.Time}, r.Value...)
	} else if op.history != nil {
		known = op.history.expired[r.Key()]
	}
	retention := 2 * op.user.Within
	past, pastForAll := flow.Behind(op.expiryWatermark(c), retention), flow.Behind(op.fired(c), retention)
	for _, at := range known {
		slowerPartitionNeeds := at > pastForAll && len(others) < maxTimesAhead
		if at > past || slowerPartitionNeeds || op.history.needs(at, retention, len(others)) {
			others = append(others, at)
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
func (op *deduplicate[K, V, ID]) Flush(c *flow.Context, commit, _ int64) error {
	if op.history != nil {
		op.history.flushed = op.fired(c)
	}
	return op.store.Flush(commit, nil)
}

// Committed implements flow.Cache.
func (op *deduplicate[K, V, ID]) Committed(commit int64, pos store.Position) {
	if op.history != nil {
		op.history.commit()
	}
	op.Cache.Committed(commit, pos)
}

// Each implements flow.Stateful. Keys and IDs are yielded in encoded form.
func (op *deduplicate[K, V, ID]) Each(f func(key any, w window.Span, value any) bool) error {
	return op.store.All(func(key string, r *store.Row[Seen]) bool {
		return f(key, window.Span{}, append([]int64{r.Time}, r.Value...))
	})
}

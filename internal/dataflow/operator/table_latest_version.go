package operator

import (
	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
)

// LatestVersion sends a record to Newer if its version exceeds all previous versions for its key, and to Stale
// otherwise.
type LatestVersion[K, V any] struct {
	Spec[K, V, int64]
	Version      Extractor[K, V, int64]
	Newer, Stale flow.Push[K, V]
}

// latestVersion is the operator for one task.
type latestVersion[K, V any] struct {
	aggregate[K, V, int64]
	user  LatestVersion[K, V]
	retry deepcopy.Func[V]
}

// Open creates the operator instance for one task.
func (v LatestVersion[K, V]) Open(t *flow.Env) (flow.Push[K, V], error) {
	store, err := openKeyValue(t, v.Spec)
	if err != nil {
		return nil, err
	}
	op := &latestVersion[K, V]{
		aggregate[K, V, int64]{base[K, V, int64]{Spec: v.Spec}, newExpiring(store, v.Node)}, v, retryCopier[V](v.Policy),
	}
	t.Register(op)
	return op.push, nil
}

func (op *latestVersion[K, V]) push(c *flow.Context, k K, v V) {
	key, version, ok := extract(c, &op.base, &op.user.Version, k, &v, op.retry)
	if !ok {
		return
	}
	r, existed, err := op.store.Upsert(key)
	if err != nil {
		c.Fail(err)
		return
	}
	existed = op.isLive(c, r, existed)
	if existed && (version < r.Value || version == r.Value && !c.Replays(op.Spec.Node)) {
		op.user.Stale(c, k, v)
		return
	}
	op.replace(c, r, version, existed)
	op.user.Newer(c, k, v)
}

// replace stores a key's new highest version.
func (op *latestVersion[K, V]) replace(c *flow.Context, r *store.Row[int64], version int64, existed bool) {
	if !existed || c.Time > r.Time {
		r.Time = c.Time
	}
	r.Value = version
	op.touch(c, r)
}

// Flush implements flow.Stateful.
func (op *latestVersion[K, V]) Flush(_ *flow.Context, commit, _ int64) error {
	return op.store.Flush(commit, nil)
}

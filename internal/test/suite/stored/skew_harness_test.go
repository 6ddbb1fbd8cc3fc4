package stored

import (
	"log/slog"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
)

// A runner stands in for a task and its worker: it advances the watermark, commits and evicts.
type runner struct {
	testing.TB
	task *flow.Env
	ctx  flow.Context

	budget      int64 // cache size, in bytes
	commitEvery int   // records
	records     int
	commit      int64
	logged      int64 // changelog records
	peak        int64 // cache size before an eviction
	kept        int64 // cache size after an eviction
}

func newRunner(t testing.TB, budget int64, commitEvery int) *runner {
	r := &runner{TB: t, budget: budget, commitEvery: commitEvery}
	db, err := store.Open(store.Options{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	open := func(_ int, d store.Descriptor) (*store.Partition, store.Changelog, store.Progress, error) {
		p, err := db.Lease(d, 0)
		require.NoError(t, err)
		t.Cleanup(p.Release)
		return p, r, store.Progress{Closed: math.MinInt64}, nil
	}
	r.task = flow.NewEnv(0, 0, nil, make([]string, 2), open)
	r.task.Now = func() int64 { return 0 }
	r.ctx = flow.Context{Env: r.task, Carried: math.MinInt64, Fired: math.MinInt64}
	return r
}

// Append implements store.Changelog.
func (r *runner) Append(string, []byte, int64) { r.logged++ }

// at returns the context for a record with the given event time.
func (r *runner) at(ms int64) *flow.Context {
	r.ctx.Time = ms
	return &r.ctx
}

// processed finishes a record.
func (r *runner) processed(watermark int64) {
	if r.ctx.Err != nil {
		r.Fatal(r.ctx.Err)
	}
	r.advance(watermark)
	if r.records++; r.records%r.commitEvery == 0 {
		r.commitAndEvict()
	}
}

func (r *runner) advance(watermark int64) {
	if watermark <= r.ctx.Fired {
		return
	}
	for _, op := range r.task.Stateful() {
		for more := op.Deadline() <= watermark; more; {
			var err error
			if more, err = op.Fire(&r.ctx, watermark, r.commitEvery); err != nil {
				r.Fatal(err)
			}
			if more {
				r.commitAndEvict()
			}
		}
	}
	r.ctx.Carried, r.ctx.Fired = watermark, watermark
}

func (r *runner) bytes() (n int64) {
	for _, op := range r.task.Stateful() {
		n += op.Bytes()
	}
	return n
}

func (r *runner) commitAndEvict() {
	r.commit++
	for _, op := range r.task.Stateful() {
		require.NoError(r, op.Flush(&r.ctx, r.commit, r.ctx.Fired))
		op.Committed(r.commit, store.Position{Offset: r.logged})
		_, err := op.WriteBehind(0, 2000)
		require.NoError(r, err)
	}
	r.peak = max(r.peak, r.bytes())
	for _, op := range r.task.Stateful() {
		if over := r.bytes() - r.budget; over > 0 {
			_, err := op.Evict(over)
			require.NoError(r, err)
		}
	}
	r.kept = max(r.kept, r.bytes())
}

// counted is a string serde that counts decoded values.
type counted struct{ decoded *int }

func (counted) Append(dst []byte, s string) ([]byte, error) { return serde.String.Append(dst, s) }

func (c counted) Decode(src []byte) (string, error) {
	*c.decoded++
	return serde.String.Decode(src)
}

package operator

import (
	"errors"
	"log/slog"
	"math"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
)

// fixtureWithStore returns a fixture whose stores are opened by open.
func fixtureWithStore(t *testing.T, open flow.OpenStore) *fixture {
	r := newFixture(t)
	r.task = flow.NewEnv(0, 5, r, r.task.Names, open)
	return r
}

func TestAggregationReturnsStoreOpenError(t *testing.T) {
	for name, k := range kinds {
		r := fixtureWithStore(t, func(int, store.Descriptor) (*store.Partition, store.Changelog, store.Progress, error) {
			return nil, nil, store.Progress{}, errors.New("no store")
		})
		push, err := k.build(r.task, sums(name))
		require.EqualError(t, err, "no store")
		require.Nil(t, push)
		require.Empty(t, r.task.Stateful())
	}
}

type discardChangelog struct{}

func (discardChangelog) Append(string, []byte, int64) {}

// unreadable leases a partition with one row on a disk whose reads fail.
func unreadable(t *testing.T, d store.Descriptor) *store.Partition {
	isBroken := &errorfs.Toggle{Injector: errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsRead {
			return errors.New("broken disk")
		}
		return nil
	})}
	fs := errorfs.Wrap(vfs.NewMem(), isBroken)
	open := func() (*store.DB, *store.Partition) {
		db, err := store.Open(store.Options{Dir: "state", FS: fs, Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, err)
		part, err := db.Lease(d, 5)
		require.NoError(t, err)
		return db, part
	}
	db, part := open()
	keys, err := store.OpenKeyValue(part, discardChangelog{}, serde.Int64)
	require.NoError(t, err)
	row, _, err := keys.Upsert([]byte("k"))
	require.NoError(t, err)
	keys.Touch(row)
	require.NoError(t, keys.Flush(1, nil))
	keys.Committed(1, store.Position{Offset: 1})
	_, err = keys.WriteBehind(math.MaxInt64, math.MaxInt)
	require.NoError(t, err)
	require.NoError(t, db.Checkpoint())
	part.Release()
	require.NoError(t, db.Close())

	db, part = open()
	t.Cleanup(func() {
		part.Release()
		if err := db.Close(); err != nil { // Pebble may have hit the error in the background
			require.ErrorContains(t, err, "broken disk")
		}
	})
	isBroken.On()
	return part
}

//weir:race
func TestAggregationReturnsDiskError(t *testing.T) {
	for name, k := range kinds {
		r := fixtureWithStore(t, func(_ int, d store.Descriptor) (*store.Partition, store.Changelog, store.Progress, error) {
			return unreadable(t, d), discardChangelog{}, store.Progress{Closed: math.MinInt64}, nil
		})
		push, err := k.build(r.task, sums(name))
		require.ErrorContains(t, err, "broken disk", name)
		require.Nil(t, push)
		require.Empty(t, r.task.Stateful())
	}
}

// writeOnlySerde encodes normally but fails to decode.
type writeOnlySerde struct {
	serde.Serde[int64]
	decodes *int
}

func (f writeOnlySerde) Decode([]byte) (int64, error) {
	*f.decodes++
	return 0, errors.New("forgotten")
}

// withUndecodableRow returns an aggregation whose row for key "k" at time 3 is evicted and cannot be decoded.
func withUndecodableRow(t *testing.T, name string, build builder) (a *aggregation, decodes *int) {
	spec := sums(name)
	decodes = new(int)
	spec.Value = writeOnlySerde{serde.Int64, decodes}
	a = newAggregation(t, spec, build)
	a.pushAt(3, "k", 1)
	a.commit(0)
	_, err := a.op.WriteBehind(math.MaxInt64, math.MaxInt)
	require.NoError(t, err)
	freed, err := a.op.Evict(math.MaxInt64)
	require.NoError(t, err)
	require.Positive(t, freed)
	return a, decodes
}

// An unreadable row must not be mistaken for a missing one.
func TestUndecodableRowFailsTask(t *testing.T) {
	for name, k := range kinds {
		t.Run(name, func(t *testing.T) {
			a, decodes := withUndecodableRow(t, name, k.build)
			a.lowered = nil
			a.pushAt(3, "k", 1)
			require.ErrorContains(t, a.ctx.Err, "forgotten")
			require.Equal(t, 1, *decodes)
			a.ctx.Err = nil
			require.Zero(t, a.op.Dirty())
			require.Empty(t, a.lowered)
			require.Empty(t, a.late)
			require.Empty(t, a.commit(0))
			if name == "table" {
				a.ctx.Deleted = true
				a.pushAt(3, "k", 0)
				require.ErrorContains(t, a.ctx.Err, "forgotten")
			}
		})
	}
}

// A record's later windows are not touched once an earlier one has failed.
func TestUndecodableRowSkipsLaterWindows(t *testing.T) {
	a, decodes := withUndecodableRow(t, "window", func(t *flow.Env, s Spec[string, int64, int64]) (flow.Push[string, int64], error) {
		return Windowed(t, s, windowdef.Hopping(10*time.Millisecond, 5*time.Millisecond))
	})
	a.pushAt(3, "k", 1) // in [-5,5) and [0,10)
	require.ErrorContains(t, a.ctx.Err, "forgotten")
	require.Equal(t, 1, *decodes)
	require.Empty(t, a.late)
}

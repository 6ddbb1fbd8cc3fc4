package operator

import (
	"errors"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/joindef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
)

var oneSecondJoin = JoinSpec[string, int64, int64, int64]{
	Node: node, Left: serde.Int64, Right: serde.Int64, Window: joindef.Within(time.Second),
}

// openers opens each stateful operator that kinds does not cover.
var openers = map[string]func(*flow.Env) error{
	"join": func(t *flow.Env) error {
		_, err := NewJoin(t, oneSecondJoin)
		return err
	},
	"self-join": func(t *flow.Env) error {
		_, err := NewSelfJoin(t, oneSecondJoin)
		return err
	},
	"join as of": func(t *flow.Env) error {
		_, err := AsOf(t, AsOfSpec[string, int64, int64, int64]{Node: node, Key: serde.String, Value: serde.Int64})
		return err
	},
	"deduplicate": func(t *flow.Env) error {
		_, err := Deduplicate[string, int64, int64]{Spec: Spec[string, int64, Seen]{Node: node, Value: SeenSerde{}}}.Open(t)
		return err
	},
	"latest version": func(t *flow.Env) error {
		_, err := LatestVersion[string, int64]{Spec: sums("key-value")}.Open(t)
		return err
	},
	"newest": func(t *flow.Env) error {
		_, err := Newest(t, sums("key-value"), nil)
		return err
	},
	"versioned table": func(t *flow.Env) error {
		_, err := NewVersioned(t, sums("versioned"))
		return err
	},
	"foreign left": func(t *flow.Env) error {
		_, err := ForeignLeft[string, int64, string, int64]{Spec: sums("key-value")}.Open(t)
		return err
	},
	"foreign right": func(t *flow.Env) error {
		op := &ForeignRight[string, int64, string, int64, int64]{Value: serde.Int64}
		op.Spec.Node = node
		_, err := op.Open(t)
		return err
	},
	"foreign result": func(t *flow.Env) error {
		_, err := NewForeignResult(t, sums("key-value"), int(node), store.Descriptor{})
		return err
	},
	"grouped table": func(t *flow.Env) error {
		s := Spec[string, Change[int64], int64]{Node: node, Key: serde.String, Value: serde.Int64}
		_, err := GroupedTable(t, s, Regrouping[int64, int64]{})
		return err
	},
	"processor": func(t *flow.Env) error {
		_, err := openProcessor(t, Processor{Node: node, Variables: []store.Declared{store.NewValue("v", serde.Int64, 0)}}, typedProcessor{})
		return err
	},
}

func TestOperatorsReturnStoreOpenError(t *testing.T) {
	for name, open := range openers {
		r := fixtureWithStore(t, func(int, store.Descriptor) (*store.Partition, store.Changelog, store.Progress, error) {
			return nil, nil, store.Progress{}, errors.New("no store")
		})
		require.EqualError(t, open(r.task), "no store", name)
		require.Empty(t, r.task.Stateful(), name)
	}
}

func TestNewestFailsOnUndecodableRow(t *testing.T) {
	r := newFixture(t)
	var list []output[int64]
	decodes := 0
	spec := sums("key-value")
	spec.Value = writeOnlySerde{serde.Int64, &decodes}
	push, err := Newest(r.task, spec, collect(&list))
	require.NoError(t, err)
	push(&r.ctx, "k", 1)
	require.Len(t, list, 1)
	op := r.task.Stateful()[0]
	require.NoError(t, op.Flush(&r.ctx, 1, 0))
	op.Committed(1, store.Position{Offset: 1})
	_, err = op.WriteBehind(math.MaxInt64, math.MaxInt)
	require.NoError(t, err)
	freed, err := op.Evict(math.MaxInt64)
	require.NoError(t, err)
	require.Positive(t, freed)
	push(&r.ctx, "k", 2)
	require.Contains(t, r.failure(), "forgotten")
	require.Len(t, list, 1)
}

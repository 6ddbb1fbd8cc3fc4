package operator_test

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
)

// During concurrent writes, a reader never sees an old row after a newer one, for any cache size.
//
//weir:race
func TestGlobalTableReadsAreMonotonic(t *testing.T) {
	const keys, rounds, readers = 20, 60, 3
	for name, bytes := range map[string]int64{"no cache": 0, "a cache that is too small": 64 * 400, "a large cache": 1 << 20} {
		t.Run(name, func(t *testing.T) {
			db, err := store.Open(store.Options{Dir: "state", FS: vfs.NewMem()})
			require.NoError(t, err)
			defer func() { require.NoError(t, db.Close()) }()
			rows, _, err := db.OpenGlobal("table")
			require.NoError(t, err)
			policy := &flow.Policy{}
			table := operator.NewGlobal(operator.GlobalSpec[string, int64]{
				Policy: policy, Key: serde.String, Value: serde.Int64, Store: rows, Bytes: bytes,
			})
			var done sync.WaitGroup
			for r := range readers {
				done.Go(func() { readGlobal(t, table, uint64(r), keys, rounds) })
			}
			task := flow.NewEnv(0, 0, nil, []string{"table"}, nil)
			for round := range int64(rounds) {
				var changes []store.Change
				for k := range keys {
					value, err := serde.Int64.Append(nil, round+1)
					require.NoError(t, err)
					change, ok := table.Change(&flow.Context{Env: task}, &kgo.Record{Key: []byte(fmt.Sprint(k)), Value: value})
					require.True(t, ok)
					changes = append(changes, change)
				}
				require.NoError(t, table.Write(changes, store.Extent{}))
			}
			done.Wait()
			require.EqualValues(t, keys, table.Rows())
		})
	}
}

// readGlobal looks up random rows until it has seen the final value of each.
func readGlobal(t *testing.T, table *operator.Global[string, int64], seed uint64, keys int, last int64) {
	seen := make([]int64, keys)
	rng := rand.New(rand.NewPCG(seed, 0))
	c := &flow.Context{Env: flow.NewEnv(0, 0, nil, []string{"join"}, nil)}
	var k, finished int
	join := operator.GlobalJoin(operator.GlobalJoinSpec[string, int64, string, int64, int64]{
		Policy: &flow.Policy{}, Table: table,
		ForeignKey: func(n int64) (string, bool) { return fmt.Sprint(n), true },
		Pair:       func(_, row int64) int64 { return row },
		Unmatched:  func(int64) int64 { return 0 },
		Next: func(_ *flow.Context, _ string, row int64) {
			if row < seen[k] {
				t.Errorf("key %d went back from %d to %d", k, seen[k], row)
			}
			if row == last && seen[k] < last {
				finished++
			}
			seen[k] = max(seen[k], row)
		},
	})
	for finished < keys && c.Err == nil && !t.Failed() {
		k = rng.IntN(keys)
		join(c, "", int64(k))
	}
	if c.Err != nil {
		t.Error(c.Err)
	}
}

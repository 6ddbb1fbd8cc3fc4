package operator

import (
	"fmt"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
)

type testRule struct {
	Field   string
	Minutes int
	Limit   int64
}

// A ruleTable is a global table of JSON rules.
type ruleTable struct {
	*Global[string, testRule]
	keys []string
}

func newRuleTable(t testing.TB, rows int, cacheBytes int64) ruleTable {
	db, err := store.Open(store.Options{Dir: "state", FS: vfs.NewMem()})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	stored, _, err := db.OpenGlobal("rules")
	require.NoError(t, err)
	table := ruleTable{Global: NewGlobal(GlobalSpec[string, testRule]{
		Policy: &flow.Policy{}, Key: serde.String, Value: serde.JSON[testRule](), Store: stored, Bytes: cacheBytes, Scanned: true,
	})}
	for i := range rows {
		table.keys = append(table.keys, fmt.Sprintf("rule-%06d", i))
	}
	require.NoError(t, table.setLimits(0))
	return table
}

func (table ruleTable) setLimits(limit int64) error {
	var changes []store.Change
	for _, key := range table.keys {
		changes = append(changes, store.Change{Key: key, Value: fmt.Appendf(nil, `{"Field":"payer","Minutes":10,"Limit":%d}`, limit)})
	}
	return table.Write(changes, store.Extent{})
}

// handle returns what a processor holds during a call.
func (table ruleTable) handle(t testing.TB) *store.GlobalHandle[string, testRule] {
	reader, call := &GlobalReader[string, testRule]{Name: "rules"}, &Call{isRunning: true}
	reader.Open(table.Global, call)
	t.Cleanup(func() { require.NoError(t, call.globalErr) })
	return store.NewGlobalHandle(reader, serde.String)
}

// Each write changes all rows, so a loop must see one limit, and neither a loop nor a lookup an older one than the other has seen.
//
//weir:race
func TestGlobalScansAreAtomicAndMonotonic(t *testing.T) {
	const rows, rounds, readers = 10, 200, 2
	for _, cacheBytes := range []int64{0, 1 << 20} {
		table := newRuleTable(t, rows, cacheBytes)
		var done sync.WaitGroup
		for range readers {
			rules := table.handle(t)
			done.Go(func() {
				for seen := int64(0); seen < rounds && !t.Failed(); {
					counts := map[int64]int{}
					var scanned int64
					for _, rule := range rules.All() {
						scanned = rule.Limit
						counts[scanned]++
					}
					found, _ := rules.Get(table.keys[seen%rows])
					assert.Equal(t, map[int64]int{scanned: rows}, counts)
					assert.True(t, seen <= scanned && scanned <= found.Limit, "saw %d, then %d, then %d", seen, scanned, found.Limit)
					seen = found.Limit
				}
			})
		}
		for round := range int64(rounds) {
			assert.NoError(t, table.setLimits(round+1))
		}
		done.Wait()
	}
}

// BenchmarkGlobalReader times what a processor does for one record. The small table fits the cache, and the large one does not.
func BenchmarkGlobalReader(b *testing.B) {
	for _, rows := range []int{10, 100_000} {
		table := newRuleTable(b, rows, 8<<20)
		rules := table.handle(b)
		b.Run(fmt.Sprint("Get/", rows), func(b *testing.B) {
			b.ReportAllocs()
			for i := 0; b.Loop(); i = (i + 7919) % rows {
				if _, ok := rules.Get(table.keys[i]); !ok {
					b.Fatal("a row is missing")
				}
			}
		})
		b.Run(fmt.Sprint("All/", rows), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				count := 0
				for range rules.All() {
					count++
				}
				if count != rows {
					b.Fatal("a row is missing")
				}
			}
		})
	}
}

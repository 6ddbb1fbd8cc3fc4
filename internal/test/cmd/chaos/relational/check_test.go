//weir:integration
package relational

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/cmd/chaos/job"
	"github.com/weirstream/weir/internal/test/cmd/chaos/jobtest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	m.Run()
}

// write folds an input, and writes both tables as they are every now and then.
func write(t *testing.T, records int) (*oracle, jobtest.Written) {
	t.Helper()
	s, o, w := newSource(7), newOracle(), jobtest.Written{}
	ds, ps := map[int64]Discussed{}, map[int64]Placed{}
	for n := range records {
		r, err := s.Next()
		require.NoError(t, err)
		require.NoError(t, o.Add(r))
		if n%5_000 == 0 || n == records-1 {
			update(t, w, discussed.Name, discussed.Value, ds, o.discussed())
			update(t, w, placed.Name, placed.Value, ps, o.placed())
		}
	}
	return o, w
}

// update writes what has changed in a table.
func update[V comparable](t *testing.T, w jobtest.Written, topic string, value serde.Serde[V], rows, now map[int64]V) {
	t.Helper()
	for id, row := range now {
		if before, ok := rows[id]; !ok || before != row {
			jobtest.Put(t, w, topic, serde.Int64, id, value, row, 0, 0)
			rows[id] = row
		}
	}
	for id, row := range rows {
		if _, ok := now[id]; !ok {
			jobtest.Put(t, w, topic, serde.Int64, id, value, row, 0, 0)
			w[topic][len(w[topic])-1].Value = nil
			delete(rows, id)
		}
	}
}

func TestChecksFindEveryMutation(t *testing.T) {
	o, w := write(t, 40_000)
	for _, topic := range []string{discussed.Name, placed.Name} {
		t.Run(topic, func(t *testing.T) {
			jobtest.Mutations(t, func() job.Oracle { return o }, w, jobtest.Case{Topic: topic, Updates: true, Change: func(r *kgo.Record) {
				if r.Value == nil {
					r.Key = serdeKey(t, articleCount+1) // another row is deleted
				} else {
					r.Value[len(r.Value)-1] ^= 1
				}
			}})
		})
	}
}

func serdeKey(t *testing.T, id int64) []byte {
	t.Helper()
	key, err := serde.Int64.Append(nil, id)
	require.NoError(t, err)
	return key
}

// The two ways to count comments must agree, whatever the oracle says.
func TestAgreement(t *testing.T) {
	o, w := write(t, 20_000)
	var found int
	checks := o.Checks(func(string, ...any) { found++ })
	for _, topic := range []string{discussed.Name, placed.Name} {
		for _, r := range w[topic] {
			require.NoError(t, checks[topic].Add(r))
		}
		checks[topic].End()
	}
	require.Zero(t, found)
	counted := checks[placed.Name].(*agreement).counted
	for id, row := range counted.rows {
		row.Comments++
		counted.rows[id] = row
		break
	}
	checks[placed.Name].End()
	require.Equal(t, 1, found)
}

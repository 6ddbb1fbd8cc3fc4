//weir:integration
package smoke

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/cmd/chaos/job"
	"github.com/weirstream/weir/internal/test/cmd/chaos/jobtest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	m.Run()
}

// input is a whole input of the job.
func input(t *testing.T, records int) (all []*kgo.Record) {
	t.Helper()
	s := newSource(7)
	for {
		if len(all) == records {
			s.End()
		}
		r, err := s.Next()
		require.NoError(t, err)
		if r == nil {
			return all
		}
		all = append(all, r)
	}
}

func fold(t *testing.T, input []*kgo.Record) *oracle {
	t.Helper()
	o := newOracle()
	for _, r := range input {
		require.NoError(t, o.Add(r))
	}
	return o
}

// write writes the outputs, and of the updates of tables every third only.
func write(t *testing.T, o *oracle) jobtest.Written {
	t.Helper()
	w := jobtest.Written{}
	o.Checks(t.Errorf) // fires the remaining timers
	for p := range o.parts {
		for _, l := range o.parts[p].echo {
			jobtest.Put(t, w, echo.Name, serde.String, l.key, serde.Int64, l.value, int32(p), l.ms)
		}
		for _, l := range o.parts[p].called {
			jobtest.Put(t, w, called.Name, serde.String, l.key, serde.Int64, l.value, int32(p), l.ms)
		}
		for _, l := range o.parts[p].reminders {
			jobtest.Put(t, w, reminders.Name, serde.String, l.key, reminders.Value, Reminder{Seen: l.value}, int32(p), l.ms)
		}
	}
	for f, v := range o.finals() {
		key := window.Key[string]{Key: f.key, Span: window.Millis(f.start, f.end)}
		jobtest.Put(t, w, finals.Name, finals.Key, key, finals.Value, Answer{f.what, v, 1}, 0, f.end-1)
	}
	for key, numbers := range o.numbers {
		var k stats
		last := map[string]Answer{}
		for i, v := range numbers {
			k = k.with(v)
			for _, what := range aggregateNames {
				if a := k.answer(what); a != last[what] && (i%3 == 0 || i == len(numbers)-1) {
					jobtest.Put(t, w, answers.Name, serde.String, key, answers.Value, a, 0, 0)
					last[what] = a
				}
			}
		}
	}
	want := o.sizes()
	for n := int64(1); n <= slices.Max(slices.Collect(maps.Values(want))); n++ {
		for size, keys := range want {
			if n <= keys {
				jobtest.Put(t, w, sizes.Name, serde.Int64, size, serde.Int64, n, 0, 0)
			}
		}
	}
	return w
}

func TestChecksFindEveryMutation(t *testing.T) {
	o := fold(t, input(t, 20_000))
	w := write(t, o)
	for _, c := range []jobtest.Case{
		{Topic: echo.Name},
		{Topic: called.Name},
		{Topic: reminders.Name, Change: func(r *kgo.Record) { r.Timestamp = r.Timestamp.Add(time.Millisecond) }},
		{Topic: answers.Name, Updates: true, Row: func(r *kgo.Record) string {
			a, err := answers.Value.Decode(r.Value)
			require.NoError(t, err)
			return string(r.Key) + a.What
		}},
		{Topic: finals.Name, Unordered: true},
		{Topic: sizes.Name, Updates: true},
	} {
		t.Run(c.Topic, func(t *testing.T) { jobtest.Mutations(t, func() job.Oracle { return o }, w, c) })
	}
}

// The closed-form results hold only for complete input, so the oracle must detect a missing number.
func TestInputMustBeWhole(t *testing.T) {
	all := input(t, 5_000)
	require.NoError(t, fold(t, all).checkComplete())
	require.Error(t, fold(t, all[:len(all)-1]).checkComplete())
}

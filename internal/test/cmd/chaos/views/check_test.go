//weir:integration
package views

import (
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

// written is an input, what its oracle says, and output topics as a faultless run would write them.
type written struct {
	oracle  *oracle
	outputs jobtest.Written
}

func write(t *testing.T, records int64) written {
	t.Helper()
	g := newGenerator(7, records/20) // every user comes more than once
	w := written{oracle: newOracle(), outputs: jobtest.Written{}}
	offsets := map[int32]int64{}
	for range records {
		e, ms := g.event()
		value, err := input.Value.Append(nil, e)
		require.NoError(t, err)
		user, err := userNumber(e.User)
		require.NoError(t, err)
		p := home(user)
		require.NoError(t, w.oracle.Add(&kgo.Record{Topic: inputName, Partition: p, Offset: offsets[p], Value: value,
			Timestamp: time.UnixMilli(ms)}))
		offsets[p]++
		if w.oracle.late[e.Seq] > 0 {
			w.put(t, lateName, []byte(e.User), value, ms)
		}
	}
	w.tables(t)
	return w
}

func (w written) put(t *testing.T, topic string, key, value []byte, ms int64) {
	t.Helper()
	rs := w.outputs[topic]
	w.outputs[topic] = append(rs, &kgo.Record{Topic: topic, Offset: int64(len(rs)), Key: key, Value: value, Timestamp: time.UnixMilli(ms)})
}

// tables writes updates, every other one only, and finals.
func (w written) tables(t *testing.T) {
	t.Helper()
	for user, states := range w.oracle.totals {
		for i, s := range states {
			if i%2 == (len(states)-1)%2 {
				value, err := totals.Value.Append(nil, s)
				require.NoError(t, err)
				w.put(t, totalsName, []byte(userName(int64(user))), value, 0)
			}
		}
	}
	windowed := func(topic string, user int, start, end, n, ms int64) {
		key, err := windowedUser.Append(nil, window.Key[string]{Key: userName(int64(user)), Span: window.Millis(start, end)})
		require.NoError(t, err)
		value, err := serde.Int64.Append(nil, n)
		require.NoError(t, err)
		w.put(t, topic, key, value, ms)
	}
	for p, n := range w.oracle.views {
		for i := 2 - n%2; i <= n; i += 2 {
			windowed(updatesName, p.user, p.start, p.start+windowMs, i, 0)
		}
		if w.oracle.closed(p) {
			windowed(finalsName, p.user, p.start, p.start+windowMs, n, p.start+windowMs-1)
		}
	}
	closed, _ := w.oracle.sessions()
	for v, n := range closed {
		windowed(sessionsName, v.user, v.first, v.last+1, n, v.last)
	}
}

func TestChecksFindEveryMutation(t *testing.T) {
	w := write(t, 100_000)
	for _, c := range []jobtest.Case{
		{Topic: totalsName, Updates: true},
		{Topic: updatesName, Updates: true},
		{Topic: finalsName, Unordered: true},
		{Topic: sessionsName, Unordered: true},
		{Topic: lateName, Unordered: true, Change: func(r *kgo.Record) { r.Key = []byte("user-0000000") }},
	} {
		t.Run(c.Topic, func(t *testing.T) {
			jobtest.Mutations(t, func() job.Oracle { return w.oracle }, w.outputs, c)
		})
	}
}

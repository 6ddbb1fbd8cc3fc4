package main

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/nexmark"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql"
	"github.com/weirstream/weir/streamtest"
)

// testEvents span several of the longest windows, and include an auction that q2 selects.
var testEvents = nexmark.Events{N: 2500, Base: time.Date(2026, 5, 1, 18, 59, 0, 0, time.UTC).UnixMilli(), Rate: 20}

func outputOf(t *testing.T, top *stream.Topology, q query, events nexmark.Events) (output []message) {
	d := streamtest.New(t, top, streamtest.Partitions(partitions), streamtest.CommitEvery(100), streamtest.CrashEvery(1500))
	partitioner := kgo.StickyKeyPartitioner(nil).ForTopic("")
	for e := range between(q, events, 0, math.MaxInt64) {
		r := e.record("test")
		d.SendBytes(r.Topic, partitioner.Partition(r, partitions), r.Key, r.Value, r.Timestamp)
	}
	d.Finish()
	for _, r := range d.ReceivedBytes("test-out") {
		output = append(output, message{r.Key, r.Value})
	}
	return output
}

func TestSQLQueriesGiveExpectedRows(t *testing.T) {
	for _, q := range queries {
		t.Run(q.name, func(t *testing.T) {
			events := testEvents
			if q.name == "q23" {
				events.N = 500 // the output grows with the square
			}
			top, err := streamsql.New(q.name+".sql", "SET consistency = 'eventual';"+q.script("test"))
			require.NoError(t, err)
			require.NoError(t, sqlVerifier(q, events).check(outputOf(t, top, q, events)))
		})
	}
}

func TestDSLQueriesGiveExpectedRowsOnJSON(t *testing.T) {
	tier.Integration(t, "tests only the benchmark's baseline")
	for _, q := range queries {
		if dsl, ok := nexmark.Named(q.name); ok {
			t.Run(q.name, func(t *testing.T) {
				top, _ := dsl.JSONTopology("test", "test", "test-out")
				require.NoError(t, dslVerifier(dsl, testEvents).check(outputOf(t, top, q, testEvents)))
			})
		}
	}
}

func TestVerifierRejectsWrongOutput(t *testing.T) {
	var right []message
	for e := range between(named("q0"), testEvents, 0, math.MaxInt64) {
		right = append(right, message{e.value, e.value})
	}
	with := func(m message) []message { return append(slices.Clone(right), m) }
	v := sqlVerifier(named("q0"), testEvents)
	require.NoError(t, v.check(right))
	require.ErrorContains(t, v.check(right[1:]), "missing")
	require.ErrorContains(t, v.check(with(right[0])), "repeated")
	require.ErrorContains(t, v.check(with(message{value: []byte(`{"auction":null}`)})), "malformed")

	v.upserts = true
	require.NoError(t, v.check(with(right[0])))
	require.ErrorContains(t, v.check(with(message{key: right[0].key})), "missing")
	require.ErrorContains(t, v.check(with(message{right[0].key, []byte(`{"auction":1}`)})), "unexpected")
}

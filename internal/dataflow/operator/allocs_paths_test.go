//go:build !race

package operator

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/data/joindef"
	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
)

type (
	bytesPush = flow.Push[[]byte, []byte]
	bytesSpec = Spec[[]byte, []byte, int64]
)

// hotPaths lists the paths that have an allocation budget.
var hotPaths = map[string]hotPath{
	"stateless":        {reads(func(c *benchTask) (bytesPush, error) { return mapToSink(c, false), nil }), 2},
	"repartition sink": {reads(func(c *benchTask) (bytesPush, error) { return mapToSink(c, true), nil }), 2},
	"count":            {reads(func(c *benchTask) (bytesPush, error) { return Aggregate(c.task, counting()) }), 2},
	"windowed": {reads(func(c *benchTask) (bytesPush, error) {
		return Windowed(c.task, counting(), windowdef.Tumbling(10*time.Second))
	}), 2},
	"slices": {reads(func(c *benchTask) (bytesPush, error) {
		return Sliced(c.task, counting(), windowdef.Hopping(time.Minute, time.Second))
	}), 2},
	"session": {reads(func(c *benchTask) (bytesPush, error) {
		return Session(c.task, counting(), windowdef.Gap(10*time.Second))
	}), 2},
	"table join":         {lookups, 3}, // one is the joiner's copy of the row
	"stream join":        {joins, 5.5}, // the joiner copies both values of a match
	"repartition source": {repartitioned, 2},
	"flush":              {flushes, 2.5},
	"msgpack":            {msgpackRoundTrip, 3},
}

// reads returns a path that decodes records and pushes them into an operator.
func reads(open func(*benchTask) (bytesPush, error)) func(testing.TB, *benchTask, []*kgo.Record) func() {
	return func(t testing.TB, c *benchTask, recs []*kgo.Record) func() {
		push, err := open(c)
		require.NoError(t, err)
		source := &Source[[]byte, []byte]{Policy: &flow.Policy{}, Key: serde.Bytes, Value: serde.Bytes, Raw: true, Next: push}
		return func() {
			for _, r := range recs {
				source.Read(&c.ctx, r)
			}
		}
	}
}

// mapToSink modifies each value and writes it to a sink.
func mapToSink(c *benchTask, internal bool) bytesPush {
	topic, _ := c.out.Topic("out")
	sink := &Sink[[]byte, []byte]{Policy: &flow.Policy{}, Key: serde.Bytes, Value: serde.Bytes, Topic: topic, Internal: internal}
	return MapValue(1, &flow.Policy{}, func(v []byte) []byte { v[0]++; return v }, sink.Push)
}

func counting() bytesSpec {
	return bytesSpec{
		Policy: &flow.Policy{}, Descriptor: store.Descriptor{Name: "counts"}, Key: serde.Bytes, Value: serde.Int64,
		Fold: Fold[[]byte, int64]{
			Add:   func(n int64, _ []byte, _ int64, _ bool) int64 { return n + 1 },
			Merge: func(a, b int64) int64 { return a + b },
			Zero:  func() int64 { return 0 },
		},
		Updates: func(*flow.Context, []byte, int64) {}, Final: func(*flow.Context, []byte, int64) {},
	}
}

// lookups join records with a table that has a row for each.
func lookups(t testing.TB, c *benchTask, recs []*kgo.Record) func() {
	rows, err := Table(c.task, Spec[[]byte, []byte, []byte]{
		Policy: &flow.Policy{}, Descriptor: store.Descriptor{Name: "rows"}, Key: serde.Bytes, Value: serde.Bytes,
	})
	require.NoError(t, err)
	reads(func(*benchTask) (bytesPush, error) { return rows, nil })(t, c, recs)()
	return reads(func(c *benchTask) (bytesPush, error) {
		return Lookup(LookupSpec[[]byte, []byte, []byte, []byte]{
			Spec:  Spec[[]byte, []byte, []byte]{Policy: &flow.Policy{}, Key: serde.Bytes},
			Table: Provided[[]byte, []byte](c.task, 0, Live),
			Pair:  func(v, row []byte) []byte { return row },
			Next:  func(*flow.Context, []byte, []byte) {},
		}), nil
	})(t, c, recs)
}

// joins alternates records between the sides of a 1 s join. Each pass is a minute later, so that the buffer empties.
func joins(t testing.TB, c *benchTask, recs []*kgo.Record) func() {
	op, err := NewJoin(c.task, JoinSpec[[]byte, []byte, []byte, []byte]{
		Policy: &flow.Policy{}, Descriptor: store.Descriptor{Name: "pairs", Kind: store.JoinKind, Value: "join(bytes,bytes)"},
		Key: serde.Bytes, Left: serde.Bytes, Right: serde.Bytes,
		Window: joindef.Within(time.Second), Joiner: Joiner[[]byte, []byte, []byte]{Pair: func(l, _ []byte) []byte { return l }},
		Next: func(*flow.Context, []byte, []byte) {},
	})
	require.NoError(t, err)
	sides := [2]*Source[[]byte, []byte]{}
	for i, push := range []bytesPush{op.PushLeft, op.PushRight} {
		sides[i] = &Source[[]byte, []byte]{Policy: &flow.Policy{}, Key: serde.Bytes, Value: serde.Bytes, Raw: true, Next: push}
	}
	at := int64(0)
	return func() {
		at += 60_000
		c.ctx.Carried = at
		for i, r := range recs {
			r.Timestamp = time.UnixMilli(at)
			sides[i%2].Read(&c.ctx, r)
		}
		_, err := op.Fire(&c.ctx, at+30_000, math.MaxInt)
		require.NoError(t, err)
	}
}

// repartitioned reads records as another task wrote them.
func repartitioned(_ testing.TB, c *benchTask, recs []*kgo.Record) func() {
	for _, r := range recs {
		r.Headers = []kgo.RecordHeader{{Key: flow.CarriedHeader, Value: eventtime.AppendCarried(nil, 5_000, 4_000)}}
	}
	source := &RepartitionSource[[]byte, []byte]{
		Key: serde.Bytes, Value: serde.Bytes, Raw: true, Next: func(*flow.Context, []byte, []byte) {},
	}
	return func() {
		for _, r := range recs {
			source.Read(&c.ctx, r)
		}
	}
}

// flushes counts records and commits the dirty rows, about one per two records.
func flushes(t testing.TB, c *benchTask, recs []*kgo.Record) func() {
	count := reads(func(c *benchTask) (bytesPush, error) { return Aggregate(c.task, counting()) })(t, c, recs)
	op, commit := c.task.Stateful()[0], int64(0)
	return func() {
		count()
		commit++
		require.NoError(t, op.Flush(&c.ctx, commit, 5_000))
		op.Committed(commit, store.Position{Offset: commit})
	}
}

type order struct {
	Customer string
	Item     string
	Cents    int64
	Paid     bool
}

// msgpackRoundTrip decodes and encodes structs.
func msgpackRoundTrip(t testing.TB, c *benchTask, recs []*kgo.Record) func() {
	orders := serde.MsgPack[order]()
	value, err := orders.Append(nil, order{"customer-1001", "garden hose", 1999, true})
	require.NoError(t, err)
	for _, r := range recs {
		r.Value = value
	}
	topic, _ := c.out.Topic("out")
	sink := &Sink[[]byte, order]{Policy: &flow.Policy{}, Key: serde.Bytes, Value: orders, Topic: topic}
	source := &Source[[]byte, order]{Policy: &flow.Policy{}, Key: serde.Bytes, Value: orders, Next: sink.Push}
	return func() {
		for _, r := range recs {
			source.Read(&c.ctx, r)
		}
	}
}

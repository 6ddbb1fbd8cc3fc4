package task_test

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// A registry is a serde that fails for a while.
type registry[T any] struct {
	serde.Serde[T]
	away *int // calls that will fail
}

var errAway = errors.New("the registry does not answer")

func (r registry[T]) Decode(src []byte) (v T, err error) {
	if *r.away > 0 {
		*r.away--
		return v, serde.Temporary(errAway)
	}
	return r.Serde.Decode(src)
}

// A record whose serde fails for a while waits, whatever the policy: nothing is dropped, what was done can be committed,
// and the record is decoded when the serde works again.
func TestSerdeThatFailsForAWhile(t *testing.T) {
	for _, of := range []string{"value", "key"} {
		t.Run(of, func(t *testing.T) {
			away := 0
			in := left
			if of == "key" {
				in.Key = registry[string]{serde.String, &away}
			} else {
				in.Value = registry[string]{serde.String, &away}
			}
			top := stream.New("app")
			top.Stream(in, stream.OnError(stream.Skip().Retry(5, 0))).FilterRecord(func(stream.Record[string, string]) bool { return true }).To(out)
			f := newFixture(t, top, 1)
			tk := f.open(0, 0)
			step := func(more []*kgo.Record) []string {
				tk.Add("left", more, 0)
				_, err := tk.Step(100)
				require.NoError(t, err)
				return f.values("out")
			}
			record := func(offset int64, value string) *kgo.Record {
				return &kgo.Record{Topic: "left", Offset: offset, Key: []byte("k"), Value: []byte(value)}
			}
			require.Equal(t, []string{"a"}, step([]*kgo.Record{record(0, "a")}))
			away = 2
			require.Empty(t, step([]*kgo.Record{record(1, "b"), record(2, "c")}))
			require.ErrorIs(t, tk.Trouble(), errAway)
			require.False(t, tk.Ready(), "it waits")
			offsets, err := tk.Offsets()
			require.NoError(t, err)
			require.EqualValues(t, 1, offsets[0].Offset, "what was done is committed")
			f.now += 100
			require.Empty(t, step(nil))
			require.Zero(t, away, "it was tried again")
			f.now += 199
			require.False(t, tk.Ready(), "it waits longer")
			f.now++
			require.Equal(t, []string{"b", "c"}, step(nil))
			require.NoError(t, tk.Trouble())
			require.Empty(t, tk.TakeDrops())
		})
	}
}

func (r registry[T]) Append(dst []byte, v T) ([]byte, error) {
	if *r.away > 0 {
		*r.away--
		return dst, serde.Temporary(errAway)
	}
	return r.Serde.Append(dst, v)
}

// What a sink cannot encode for now is not dropped either: the task fails with an error that its worker knows, and the
// interval is done again.
func TestSinkSerdeThatFailsForAWhile(t *testing.T) {
	away := 1
	to := out
	to.Value = registry[string]{serde.String, &away}
	top := stream.New("app")
	top.Stream(left, stream.OnError(stream.Skip())).OnError(stream.Skip()).To(to)
	f := newFixture(t, top, 1)
	tk := f.open(0, 0)
	tk.Add("left", []*kgo.Record{{Topic: "left", Key: []byte("k"), Value: []byte("a")}}, 1)
	_, err := tk.Step(100)
	var temporary *serde.TemporaryError
	require.ErrorAs(t, err, &temporary)
	require.Empty(t, tk.TakeDrops())
}

// Nothing is dropped because of an error that passes, wherever it comes from: the task fails with it, under any policy.
func TestNoPolicyForWhatPasses(t *testing.T) {
	away := 0
	text := registry[string]{serde.String, &away}
	temporary := func(v string) (string, error) { return text.Decode([]byte(v)) }
	type texts = stream.Stream[string, string]
	for name, f := range map[string]func(*stream.Topology, texts) texts{
		"key in front of MapAsync": func(top *stream.Topology, s texts) texts {
			top.Use[string](text)
			return s.MapAsync(2, func(_ context.Context, v string) (string, error) { return v, nil })
		},
		"function of MapAsync": func(_ *stream.Topology, s texts) texts {
			return s.MapAsync(2, func(_ context.Context, v string) (string, error) { return temporary(v) })
		},
		"function that decodes": func(_ *stream.Topology, s texts) texts { return s.TryMap(temporary) },
		"key in state": func(top *stream.Topology, s texts) texts {
			top.Use[int64](registry[int64]{serde.Int64, &away})
			return s.Process("noting", func(op *stream.Operator) noting { return noting{op.Map[int64, string]("seen")} })
		},
		"key of a table": func(top *stream.Topology, s texts) texts {
			top.Use[string](text)
			return s.GroupByKey().Reduce("last", func(_, v string) string { return v }).Updates()
		},
	} {
		t.Run(name, func(t *testing.T) {
			away = 0
			top := stream.New("app")
			f(top, top.Stream(left).OnError(stream.Skip())).To(out)
			fx := newFixture(t, top, 1)
			tk := fx.open(0, 0)
			tk.Add("left", []*kgo.Record{{Topic: "left", Key: []byte("k"), Value: []byte("a")}}, 1)
			away = 1
			_, err := tk.Step(100)
			require.ErrorIs(t, errors.Join(err, tk.Flush(1)), errAway)
			require.Empty(t, tk.TakeDrops())
		})
	}
}

// noting notes each value in its state.
type noting struct{ seen *state.Map[int64, string] }

func (n noting) Process(_ *stream.Context[string], r stream.Record[string, string]) error {
	n.seen.Put(r.Time.UnixMilli(), r.Value)
	return nil
}

// While a record waits for its serde, no other overtakes it, though its event time is in the value that cannot be read.
func TestNoneOvertakesWhatWaits(t *testing.T) {
	away := 1
	in := left.Timestamps(func(v string) time.Time {
		ms, err := strconv.ParseInt(v, 10, 64)
		require.NoError(t, err)
		return time.UnixMilli(ms)
	})
	in.Value = registry[string]{serde.String, &away}
	top := stream.New("app")
	top.Stream(in).Merge(top.Stream(right)).To(out)
	f := newFixture(t, top, 1)
	tk := f.open(0, 0)
	tk.Add("left", []*kgo.Record{{Topic: "left", Value: []byte("10"), Timestamp: time.UnixMilli(100)}}, 1)
	tk.Add("right", []*kgo.Record{{Topic: "right", Value: []byte("50"), Timestamp: time.UnixMilli(50)}}, 1)
	run(t, tk)
	require.Zero(t, away)
	require.Empty(t, f.values("out"))
	f.now += 100
	run(t, tk)
	require.Equal(t, []string{"10", "50"}, f.values("out"))
}

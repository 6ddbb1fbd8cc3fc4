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

// A flakySerde returns transient errors, like a serde whose schema registry is unavailable.
type flakySerde[T any] struct {
	serde.Serde[T]
	failures *int // calls that will fail
}

var errUnavailable = errors.New("the registry is unavailable")

func (r flakySerde[T]) Decode(src []byte) (v T, err error) {
	if *r.failures > 0 {
		*r.failures--
		return v, serde.Temporary(errUnavailable)
	}
	return r.Serde.Decode(src)
}

// The record is retried regardless of the policy, and earlier work can be committed meanwhile.
func TestTransientDecodeErrorIsRetried(t *testing.T) {
	for _, of := range []string{"value", "key"} {
		t.Run(of, func(t *testing.T) {
			failures := 0
			in := left
			if of == "key" {
				in.Key = flakySerde[string]{serde.String, &failures}
			} else {
				in.Value = flakySerde[string]{serde.String, &failures}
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
			failures = 2
			require.Empty(t, step([]*kgo.Record{record(1, "b"), record(2, "c")}))
			require.ErrorIs(t, tk.TransientError(), errUnavailable)
			require.False(t, tk.Ready(), "the task is backing off")
			offsets, err := tk.Offsets()
			require.NoError(t, err)
			require.EqualValues(t, 1, offsets[0].Offset, "earlier records are committed")
			f.now += 100
			require.Empty(t, step(nil))
			require.Zero(t, failures, "the record was retried")
			f.now += 199
			require.False(t, tk.Ready(), "the backoff has doubled")
			f.now++
			require.Equal(t, []string{"b", "c"}, step(nil))
			require.NoError(t, tk.TransientError())
			require.Empty(t, tk.TakeDrops())
		})
	}
}

func (r flakySerde[T]) Append(dst []byte, v T) ([]byte, error) {
	if *r.failures > 0 {
		*r.failures--
		return dst, serde.Temporary(errUnavailable)
	}
	return r.Serde.Append(dst, v)
}

// The record is not dropped: the task fails with a transient error, which makes the worker reprocess from the last
// commit.
func TestTransientEncodeErrorFailsTask(t *testing.T) {
	failures := 1
	to := out
	to.Value = flakySerde[string]{serde.String, &failures}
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

func TestTransientErrorBypassesErrorPolicy(t *testing.T) {
	failures := 0
	text := flakySerde[string]{serde.String, &failures}
	temporary := func(v string) (string, error) { return text.Decode([]byte(v)) }
	type texts = stream.Stream[string, string]
	for name, f := range map[string]func(*stream.Topology, texts) texts{
		"key of MapAsync": func(top *stream.Topology, s texts) texts {
			top.Use[string](text)
			return s.MapAsync(2, func(_ context.Context, v string) (string, error) { return v, nil })
		},
		"function of MapAsync": func(_ *stream.Topology, s texts) texts {
			return s.MapAsync(2, func(_ context.Context, v string) (string, error) { return temporary(v) })
		},
		"function that decodes": func(_ *stream.Topology, s texts) texts { return s.TryMap(temporary) },
		"key in state": func(top *stream.Topology, s texts) texts {
			top.Use[int64](flakySerde[int64]{serde.Int64, &failures})
			return s.Process("noting", func(op *stream.Operator) storingProcessor { return storingProcessor{op.Map[int64, string]("seen")} })
		},
		"key of a table": func(top *stream.Topology, s texts) texts {
			top.Use[string](text)
			return s.GroupByKey().Reduce("last", func(_, v string) string { return v }).Updates()
		},
	} {
		t.Run(name, func(t *testing.T) {
			failures = 0
			top := stream.New("app")
			f(top, top.Stream(left).OnError(stream.Skip())).To(out)
			fx := newFixture(t, top, 1)
			tk := fx.open(0, 0)
			tk.Add("left", []*kgo.Record{{Topic: "left", Key: []byte("k"), Value: []byte("a")}}, 1)
			failures = 1
			_, err := tk.Step(100)
			require.ErrorIs(t, errors.Join(err, tk.Flush(1)), errUnavailable)
			require.Empty(t, tk.TakeDrops())
		})
	}
}

// storingProcessor stores each value in its state.
type storingProcessor struct{ seen *state.Map[int64, string] }

func (n storingProcessor) Process(_ *stream.Context[string], r stream.Record[string, string]) error {
	n.seen.Put(r.Time.UnixMilli(), r.Value)
	return nil
}

// Other inputs must wait, although the retried record's event time is unknown until it can be decoded.
func TestRetriedRecordIsNotOvertaken(t *testing.T) {
	failures := 1
	in := left.Timestamps(func(v string) time.Time {
		ms, err := strconv.ParseInt(v, 10, 64)
		require.NoError(t, err)
		return time.UnixMilli(ms)
	})
	in.Value = flakySerde[string]{serde.String, &failures}
	top := stream.New("app")
	top.Stream(in).Merge(top.Stream(right)).To(out)
	f := newFixture(t, top, 1)
	tk := f.open(0, 0)
	tk.Add("left", []*kgo.Record{{Topic: "left", Value: []byte("10"), Timestamp: time.UnixMilli(100)}}, 1)
	tk.Add("right", []*kgo.Record{{Topic: "right", Value: []byte("50"), Timestamp: time.UnixMilli(50)}}, 1)
	run(t, tk)
	require.Zero(t, failures)
	require.Empty(t, f.values("out"))
	f.now += 100
	run(t, tk)
	require.Equal(t, []string{"10", "50"}, f.values("out"))
}

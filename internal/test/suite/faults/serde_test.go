package faults

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/verify/oracle"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// flaky is a string serde that periodically returns a transient error.
type flaky struct {
	serde.Serde[string]
	every int64
	calls *atomic.Int64
}

func (f flaky) fails() error {
	if f.calls.Add(1)%f.every == 0 {
		return serde.Temporary(errors.New("the registry does not answer"))
	}
	return nil
}

func (f flaky) Append(dst []byte, v string) ([]byte, error) {
	if err := f.fails(); err != nil {
		return dst, err
	}
	return f.Serde.Append(dst, v)
}

func (f flaky) Decode(src []byte) (string, error) {
	if err := f.fails(); err != nil {
		return "", err
	}
	return f.Serde.Decode(src)
}

// Transient serde errors occur in sources, before async calls, in stores, in repartition topics and in sinks. Even
// under the Skip policy, and with many failures per commit interval, every result must appear exactly once.
func TestFlakySerdes(t *testing.T) {
	t.Parallel()
	const records = 120
	type texts = stream.Stream[string, string]
	wait := func(_ context.Context, v string) (string, error) { return v, nil }
	for name, f := range map[string]func(texts) texts{
		"sink":  func(s texts) texts { return s },
		"async": func(s texts) texts { return s.MapAsync(8, wait) },
		"aggregate": func(s texts) texts {
			return s.GroupBy("again", func(v string) string { return v }).Reduce("last", func(_, v string) string { return v }).Updates()
		},
	} {
		t.Run(name, simulated(func(t *testing.T) {
			broker := backlog(t, 1, records, func(i int) string { return fmt.Sprint(i) })
			cfg := configFor(broker.ListenAddrs(), "one")
			cfg.FetchMaxBytes = 0
			var calls atomic.Int64
			text := flaky{serde.String, 97, &calls}
			top := func() *stream.Topology {
				top := stream.New("flaky")
				top.Use[string](text)
				in := top.Stream(stream.NewTopic("lines", text, text), stream.OnError(stream.Skip()))
				f(in.OnError(stream.Skip())).To(stream.NewTopic("done", text, text))
				return top
			}
			require.NoError(t, start(t, &instance{cfg: cfg, top: top}, (*stream.App).RunUntilEnd).wait())
			want := oracle.History{}
			for i := range records {
				want[fmt.Sprint(i)] = []string{fmt.Sprint(i)}
			}
			r, ctx := reader(t, broker.ListenAddrs())
			got, _ := history(ctx, t, r, "done")
			require.NoError(t, want.Same(got))
		}))
	}
}

// A service is a processor whose first two Open calls fail with a transient error.
type service struct{ opened, closed *atomic.Int64 }

func (s service) Open(context.Context) error {
	if s.opened.Add(1) < 3 {
		return stream.Temporary(errors.New("the service does not answer"))
	}
	return nil
}

func (s service) Close() error {
	s.closed.Add(1)
	return nil
}

func (s service) Process(ctx *stream.Context[string], r stream.Record[string, string]) error {
	ctx.Emit(r.Value)
	return nil
}

// A task that fails to open closes its processors before the retry.
func TestProcessorIsClosedAfterFailedOpen(t *testing.T) {
	simulate(t, func(t *testing.T) {
		broker := backlog(t, 1, 10, uniqueKey)
		var opened, closed atomic.Int64
		top := func() *stream.Topology {
			top := stream.New("away")
			top.Stream(asText("lines")).Process("calls", func(*stream.Operator) service { return service{&opened, &closed} }).To(asText("done"))
			return top
		}
		require.NoError(t, start(t, &instance{cfg: configFor(broker.ListenAddrs(), "one"), top: top}, (*stream.App).RunUntilEnd).wait())
		require.EqualValues(t, 3, opened.Load())
		require.EqualValues(t, 3, closed.Load())
	})
}

package dataflow

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

// The gateway has executed a request if only its response was lost, or a later function has failed.
func TestRedrivenDurableCallKeepsItsIdempotencyKey(t *testing.T) {
	for name, compute := range map[string]func(records) records{
		"Final":     func(in records) records { return totalsOf(in, window.Tumbling(time.Second)) },
		"timer":     delayed,
		"processor": func(in records) records { return numbered(in, "numbers", same) },
		"join":      func(in records) records { return in.Join("j", in, join.Within(threeDays*time.Millisecond), inner) },
	} {
		for _, failure := range []string{"in the call", "after the call"} {
			t.Run(name+"/"+failure, func(t *testing.T) {
				call, next := service{fixed: failure != "in the call"}, service{}
				requests := map[string]string{}
				top, in := withDeadLetters()
				compute(in).MapDurable("charges", 1, func(ctx context.Context, r record) (string, error) {
					requests[stream.IdempotencyKey(ctx)] = r.Value
					return call.call(r.Value)
				}).TryMap(next.call).To(out)
				d := streamtest.New(t, top, streamtest.Partitions(1))
				d.Send(left, "a!", "a!", at(1))
				d.Send(left, "b", "b", at(threeDays))
				redriveOne(t, d)
				call.fixed, next.fixed = true, true
				require.Empty(t, redriveOne(t, d).Doubt())
				d.Finish()
				require.Len(t, d.Values(out), 2)
				require.Len(t, requests, 2)
			})
		}
	}
}

func TestRedrivenResultReturnsIfItsStoreWasRemoved(t *testing.T) {
	var s service
	var keys []string
	job := func(store, dropped string) *stream.Topology {
		top, in := withDeadLetters()
		if dropped != "" {
			top.Dropped(dropped)
		}
		in.GroupByKey().Windowed(window.Tumbling(time.Second)).Reduce(store, inner).Final().MapRecord(recordValue).
			MapAsync(1, func(ctx context.Context, v string) (string, error) {
				keys = append(keys, stream.IdempotencyKey(ctx))
				return s.call(v)
			}).To(out)
		return top
	}
	d := streamtest.New(t, job("sums", ""), streamtest.Partitions(1))
	d.Send(left, "k", "a!", at(1))
	d.Send(left, "k", "b", at(threeDays))
	s.fixed = true
	d.Restore(job("totals", "sums"))
	redriveOne(t, d)
	d.Restore(job("sums", "totals"))
	require.Contains(t, redriveOne(t, d).Error, "store sums")
	require.Equal(t, []string{"a!"}, d.Values(out))
	require.Equal(t, []string{keys[0], keys[0]}, keys)
}

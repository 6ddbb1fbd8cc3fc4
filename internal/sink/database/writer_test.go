package database

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// Rejected records are skipped, and all others are applied once and in order.
func TestWriterIsolatesRejectedRecords(t *testing.T) {
	entry := []kgo.RecordHeader{{Key: flow.EntryHeader, Value: new(flow.Context).AppendEntry(nil)}}
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var records []*kgo.Record
		var want, held []int64
		refused, offset := map[int64]bool{}, int64(0)
		for range 1 + rng.IntN(40) {
			offset += 1 + rng.Int64N(2) // gaps stand for transaction markers
			records = append(records, &kgo.Record{Offset: offset, Headers: entry})
			if refused[offset] = rng.IntN(6) == 0; !refused[offset] {
				want = append(want, offset)
			}
		}
		position := int64(-1)
		apply := func(_ context.Context, batch []*kgo.Record, at int64) error {
			var offsets []int64
			for _, r := range batch {
				if offsets = append(offsets, r.Offset); refused[r.Offset] {
					return &flow.PermanentError{Err: errors.New("no")}
				}
			}
			require.Greater(t, at, position, "seed %d", seed)
			held, position = append(held, offsets...), at
			return nil
		}
		w := &Writer{
			Node: &graph.Node{Name: "rows", Policy: &flow.Policy{Action: flow.Skip}, Database: &flow.Database{
				Check: func(context.Context) error { return nil },
			}},
			Claim: &flow.Claim{Position: -1, Apply: apply}, Task: flow.NewEnv(0, 0, nil, []string{"rows"}, nil),
			Deliver: func(context.Context) error { return nil }, Held: func(at int64) { require.Equal(t, position, at) },
		}
		require.NoError(t, w.Write(t.Context(), records))
		require.Equal(t, want, held, "seed %d", seed)
		require.Equal(t, offset, position, "seed %d", seed)
		require.EqualValues(t, len(records)-len(want), w.Task.Drops[flow.DropKey{Reason: flow.Failed}], "seed %d", seed)
	}
}

func TestWriterChecksDatabaseBeforeRejectingRecord(t *testing.T) {
	missing := errors.New("there is no table people")
	w := &Writer{
		Node: &graph.Node{Name: "rows", Policy: &flow.Policy{Action: flow.Skip}, Database: &flow.Database{
			Check: func(context.Context) error { return missing },
		}},
		Claim: &flow.Claim{Position: -1, Apply: func(context.Context, []*kgo.Record, int64) error { panic("no such table") }},
		Task:  flow.NewEnv(0, 0, nil, []string{"rows"}, nil), Held: func(int64) { t.Error("the position advanced past the record") },
	}
	require.ErrorIs(t, w.Write(t.Context(), []*kgo.Record{{Offset: 3}}), missing)
	require.Empty(t, w.Task.Drops)
}

// A call to an unresponsive database must time out, so that a failover can take effect.
func TestWriterTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &graph.Node{Policy: &flow.Policy{}}
		w := &Writer{Node: node, Claim: &flow.Claim{Apply: func(ctx context.Context, _ []*kgo.Record, _ int64) error {
			<-ctx.Done()
			return ctx.Err()
		}}}
		require.ErrorIs(t, w.Write(t.Context(), []*kgo.Record{{Offset: 3}}), context.DeadlineExceeded)
	})
}

package outgoing

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// unreliableBroker rejects the body "bad", and fails for other messages at random. It continues a batch after either.
type unreliableBroker struct {
	rng    *rand.Rand
	bodies []string
}

func (b *unreliableBroker) Check(context.Context) error { return nil }

func (b *unreliableBroker) Send(_ context.Context, _ int32, messages []mapping.Message) (accepted []bool, err error) {
	for _, m := range messages {
		ok := false
		switch {
		case string(m.Body) == "bad":
			err = stream.Permanent(errors.New("unroutable"))
		case b.rng.IntN(10) == 0:
			err = errors.New("throttled")
		default:
			ok, b.bodies = true, append(b.bodies, string(m.Body))
		}
		accepted = append(accepted, ok)
	}
	return accepted, err
}

var encoder = mapping.Encoder[string, string]{Keys: serde.String, Values: serde.String}

func TestFailedBatchRepeatsNoAcceptedMessage(t *testing.T) {
	in := stream.NewTopic("in", serde.String, serde.String)
	for seed := range uint64(10) {
		broker := &unreliableBroker{rng: rand.New(rand.NewPCG(seed, 0))}
		target := Database(broker, encoder)
		top := stream.New("job")
		top.Stream(in, stream.OnError(stream.Skip())).Into("out", target)
		d := streamtest.New(t, top, streamtest.CommitEvery(30))
		var want []string
		for i := range 100 {
			body := strconv.Itoa(i)
			if i%17 == 0 {
				body = "bad"
			} else {
				want = append(want, body)
			}
			d.Send(in, "key", body, time.UnixMilli(0))
		}
		require.Len(t, d.Drops(), 1) // commits
		require.ElementsMatch(t, want, broker.bodies, "seed %d", seed)
		require.Empty(t, target.(*database[string, string]).accepted)
	}
}

func TestApplyNeedsLogOffsets(t *testing.T) {
	err := Database(&unreliableBroker{}, encoder).Apply(t.Context(), stream.Claim{}, make([]stream.Record[string, string], 1), 0)
	require.ErrorContains(t, err, "Stream.Into")
}

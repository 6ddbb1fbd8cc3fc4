package external

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// A flakyGateway applies each charge once, and loses its first response.
type flakyGateway struct{ charges map[string]int64 }

func (g flakyGateway) Charge(_ context.Context, key string, cents int64) (string, error) {
	if _, ok := g.charges[key]; !ok {
		g.charges[key] = cents
		return "", errors.New("connection reset")
	}
	return "charged", nil
}

func TestManualExample(t *testing.T) {
	top, payments, gateway := stream.New("app"), stream.NewTopic("payments", serde.String, serde.Int64), flakyGateway{map[string]int64{}}
	charged := top.Stream(payments).
		OnError(stream.DeadLetter("failed-payments").Retry(8, time.Minute)).
		MapDurable("charge", 64, func(ctx context.Context, r stream.Record[string, int64]) (string, error) {
			ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
			defer cancel()
			return gateway.Charge(ctx, stream.IdempotencyKey(ctx), r.Value)
		})
	charged.To(out)
	d := streamtest.New(t, top)
	d.Send(payments, "order-1", 500, at(0))
	d.Sleep(2 * time.Minute)
	require.Equal(t, []string{"charged"}, d.Values(out))
	require.Len(t, gateway.charges, 1)
}

package shred_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/event/shred"
	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

type sealedAddress = shred.Sealed[string]

type greeter struct{ greeted *state.Value[bool] }

func (p greeter) Process(ctx *stream.Context[sealedAddress], r stream.Record[string, sealedAddress]) error {
	p.greeted.Set(true)
	ctx.Emit(r.Value)
	return nil
}

func TestDeadLetterHasNoOpenedValue(t *testing.T) {
	keys, top := new(shred.MemoryKeys), stream.New("mailer")
	customers := stream.NewTopic("customers", serde.String, serde.JSON[sealedAddress]())
	top.Stream(customers, stream.OnError(stream.DeadLetter("failed"))).
		Process("greeter", func(op *stream.Operator) greeter { return greeter{op.Value[bool]("greeted")} }).
		MapAsync(1, func(ctx context.Context, sealed sealedAddress) (string, error) {
			address, _, err := sealed.Open(ctx, keys)
			return address, err
		}).
		TryMap(func(string) (string, error) { return "", errors.New("the mail server is down") }).
		To(stream.NewTopic("sent", serde.String, serde.String))
	sealed, err := shred.Seal(t.Context(), keys, "c1", "ann@example.com")
	require.NoError(t, err)
	d := streamtest.New(t, top)
	d.Send(customers, "c1", sealed, time.UnixMilli(1))
	r := d.ReceivedBytes("failed")[0]
	letter := dlq.Parse(&kgo.Record{Key: r.Key, Value: r.Value, Headers: r.Headers})
	require.NotContains(t, letter.Route, "YW5uQGV4YW1wbGUuY29t", "the address in base64")
	require.Contains(t, letter.Doubt(), "personal data")
}

package streamtest_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var (
	parityInput = stream.NewTopic("in", serde.String, serde.String)
	parityStart = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
)

func TestMaxMessageBytesAppliesToChangelogs(t *testing.T) {
	top := stream.New("app")
	top.Stream(parityInput).GroupByKey().Reduce("joined", func(a, b string) string { return a + b }).Queried()
	d := streamtest.New(t, top, streamtest.MaxMessageBytes(1000))
	send := func() { d.Send(parityInput, "k", strings.Repeat("x", 600), parityStart) }
	send()
	err := d.Fails(send)
	require.ErrorIs(t, err, kerr.MessageTooLarge)
	require.ErrorContains(t, err, "app-joined-changelog")
}

package globaltable_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/storage/globaltable"
	"github.com/weirstream/weir/internal/test/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// A registry is a serde of strings that does not work while its schemas are away.
type registry struct {
	serde.Serde[string]
	away *atomic.Bool
}

func (r registry) Decode(src []byte) (string, error) {
	if r.away.Load() {
		return "", serde.Temporary(errors.New("the registry does not answer"))
	}
	return r.Serde.Decode(src)
}

// A global table waits for a serde that fails for a while, when it is loaded and later, whatever its policy. The app is not
// ready meanwhile, and says why.
func TestSerdeAway(t *testing.T) {
	for name, table := range map[string][]stream.SourceOption{"fail": nil, "skip": {stream.OnError(stream.Skip())}} {
		t.Run(name, func(t *testing.T) {
			var away atomic.Bool
			s := open(t, kafkatest.Fake(t).ListenAddrs(), "global-away")
			s.prices.Value, s.table = registry{serde.String, &away}, table
			var said bytes.Buffer
			s.cfg.Logger = slog.New(slog.NewTextHandler(&said, nil))
			app := s.build()
			ctx, cancel := context.WithCancel(t.Context())
			ended := make(chan error, 1)
			for i, price := range []string{"1", "2"} {
				away.Store(true)
				s.price("apple", price)
				if i == 0 {
					go func() { ended <- app.Run(ctx) }()
				}
				kafkatest.Eventually(t, patience, func() error {
					if err := app.Ready(); err == nil || !strings.Contains(err.Error(), "global-away-prices to work again") {
						return fmt.Errorf("ready: %w", err)
					}
					return nil
				})
				away.Store(false)
				kafkatest.Eventually(t, patience, app.Ready)
				s.sell("apple")
				kafkatest.Eventually(t, patience, func() error {
					if got := s.results(); !slices.Contains(got, "apple="+price) {
						return fmt.Errorf("%v", got)
					}
					return nil
				})
			}
			cancel()
			require.NoError(t, <-ended)
			require.Equal(t, 2, strings.Count(said.String(), "a serde fails for now"), said.String())
			require.Equal(t, 2, strings.Count(said.String(), "the serde works again"))
			require.Contains(t, said.String(), "partition 1, offset 0, key \\\"apple\\\"")
		})
	}
}

// A table whose serde fails for now is not whole, and takes the record again.
func TestTakeAgain(t *testing.T) {
	s := open(t, kafkatest.Fake(t).ListenAddrs(), "global-again")
	var away atomic.Bool
	s.prices.Value = registry{serde.String, &away}
	_, table := s.reader()
	_, err := table.Begin(globaltable.Topic{ID: "a", Starts: []int64{0}, Ends: []int64{0}, Keeps: time.Hour}, 0)
	require.NoError(t, err)
	records := []*kgo.Record{{Key: []byte("apple"), Value: []byte("1")}, {Offset: 1, Key: []byte("bread"), Value: []byte("2")}}
	require.NoError(t, table.Take(0, records[:1], 1))
	away.Store(true)
	var temporary *serde.TemporaryError
	require.ErrorAs(t, table.Take(0, records, 2), &temporary)
	require.EqualValues(t, 1, table.Lag())
	require.NoError(t, table.Flush(0))
	require.EqualValues(t, 1, table.Rows(), "what came before it can be looked up")
	away.Store(false)
	require.NoError(t, table.Take(0, records, 2))
	require.Zero(t, table.Lag())
	require.NoError(t, table.Flush(0))
	require.EqualValues(t, 2, table.Rows())
	read, drops := table.TakeCounts()
	require.EqualValues(t, 2, read)
	require.Empty(t, drops)
}

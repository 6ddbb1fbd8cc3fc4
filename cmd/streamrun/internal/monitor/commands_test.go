package monitor_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/streamrun/internal/explain"
	"github.com/weirstream/weir/cmd/streamrun/internal/monitor"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/stream"
)

func TestCommandsRejectInvalidArguments(t *testing.T) {
	w := &world{t: t, addrs: []string{"127.0.0.1:1"}} // never contacted
	for args, want := range map[string]string{
		"s k yesterday":           "invalid TIME",
		"s k 9223372036854775807": "invalid TIME",
		"s k 5 more":              `unexpected argument "more"`,
		"--key k":                 "--key requires",
	} {
		_, err := w.run(monitor.WhyCommand(), strings.Fields(args)...)
		require.ErrorContains(t, err, want)
	}
	_, err := w.run(monitor.TopCommand(), "--interval", "1h")
	require.ErrorContains(t, err, "invalid --interval")
}

func TestWhyExplainsJobThatNeverRan(t *testing.T) {
	t.Parallel()
	w := newWorld(t, kafkatest.Fake(t).ListenAddrs(), "hourly")
	out, err := w.run(monitor.WhyCommand())
	require.NoError(t, err)
	require.Contains(t, out, "no owner: No instance is running.\n  Start the job with streamrun run.")
	require.Contains(t, out, "missing topic")
}

func TestTopRespectsAuthenticationAndStoreAllowList(t *testing.T) {
	tier.Integration(t, "waits for rebalances and measurements")
	t.Parallel()
	const token = "0123456789abcdef0123456789abcdef"
	w := newWorld(t, kafkatest.Fake(t).ListenAddrs(), "hourly")
	for _, instance := range []string{"a", "b"} {
		w.start(instance, func(c *stream.Config) {
			c.QueriesSecurity.Tokens, c.QueriesStores = []string{token}, []string{"hourly"}
		})
	}
	s := w.awaitTop(func(s explain.Summary) bool {
		return strings.Contains(strings.Join(s.Warnings, ""), "WEIR_QUERIES_TOKEN")
	})
	require.Nil(t, s.Rate)

	file := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(file, []byte(token), 0o600))
	w.flags = []string{"--queries-token-file", file, "--queries-tls=false"}
	w.awaitMeasuring(2)
	s = w.awaitTop(func(s explain.Summary) bool {
		w.send(w.payment(0, "ann\x1b[2J", 1, 2*time.Hour), w.payment(0, "bob", 1, 0),
			&kgo.Record{Topic: w.app + "-refunds", Key: []byte("secret"), Value: []byte("x")})
		return len(s.Keys) >= 2 && len(s.Late) > 0 && len(s.Operators) == 2 && s.Tasks[0].Inputs[0].Rate != nil
	})
	for _, k := range s.Keys {
		require.Equal(t, w.app+"-by-merchant-repartition", k.Topic, "other keys are in no exposed store")
	}
	require.Equal(t, []string{"The setting queries-stores hides the keys of " + w.app + "-payments, " + w.app + "-refunds."}, s.Warnings)
	require.Equal(t, "bob", *s.Late[0].Key)
	require.Positive(t, s.Operators[0].MissRate)
	require.True(t, slices.ContainsFunc(s.Tasks[0].Inputs, func(in explain.InputSummary) bool {
		return in.MovedBy != nil && in.MovedBy.Offset == 0
	}))

	kafkatest.Eventually(t, timeout, func() error {
		w.send(w.payment(0, "ann\x1b[2J", 1, 2*time.Hour))
		out, err := w.run(monitor.TopCommand(), "--interval", "200ms")
		require.NotContains(t, out, "\x1b")
		return errUnless(err, out, `ann\x1b[2J`)
	})
}

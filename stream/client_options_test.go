package stream

import (
	"bytes"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kafkatest"
	"github.com/weirstream/weir/serde"
)

func TestBuildNamesUnsupportedClientOptions(t *testing.T) {
	var logged bytes.Buffer
	cfg := Config{Brokers: []string{"kafka:9092"}, StateDir: t.TempDir(), Logger: slog.New(slog.NewTextHandler(&logged, nil))}
	cfg.Client = []kgo.Opt{kgo.Rack("r1"), kgo.ManualFlushing()}
	_, err := lengths().Build(cfg)
	require.NoError(t, err)
	require.Contains(t, logged.String(), "option=kgo.ManualFlushing")
	require.NotContains(t, logged.String(), "kgo.Rack")

	cfg.Client = []kgo.Opt{kgo.Rack("r1"), kgo.ConsumerGroup("g")}
	_, err = lengths().Build(cfg)
	require.EqualError(t, err, "Config.Client must not contain kgo.ConsumerGroup: use Config.ID")
}

func TestCompressionSettingAppliesToOutput(t *testing.T) {
	addrs := fakeWithLines(t)
	args := []string{"-once", "-brokers", addrs[0], "-state-dir", t.TempDir(), "-workers", "1", "-compression", "ZSTD"}
	require.NoError(t, runMain(t.Context(), padded(2000), flags(), args, io.Discard, io.Discard))
	reader := kafkatest.NewClient(t, addrs, kgo.ConsumeTopics("counts"))
	fetches := reader.PollRecords(t.Context(), 1)
	require.NoError(t, fetches.Err())
	require.EqualValues(t, kgo.CodecZstd, fetches.Records()[0].Attrs.CompressionType())
}

func TestMissingSASLFailsWithOneMessage(t *testing.T) {
	addrs := kafkatest.Fake(t, kfake.EnableSASL(), kfake.Superuser("PLAIN", "job", "dummy")).ListenAddrs()
	var logged bytes.Buffer
	err := runMain(t.Context(), lengths, flags(), []string{"-brokers", addrs[0], "-state-dir", t.TempDir()}, io.Discard, &logged)
	require.ErrorContains(t, err, "requires SASL authentication and offers PLAIN, ")
	require.Zero(t, strings.Count(logged.String(), "level=WARN"), logged.String())
}

func TestSwitchFlagsWithAndWithoutValue(t *testing.T) {
	for args, want := range map[string]bool{
		"-tls": true, "--tls -zone a": true, "-tls=true": true, "-tls true -zone a": true, "-once -tls 1": true,
		"-tls false": false, "-tls=false": false, "-zone -tls -leave": false,
	} {
		var m mainFlags
		set := flags()
		m.register(set)
		require.NoError(t, set.Parse(joinSwitchValues(set, strings.Fields(args))), args)
		require.Empty(t, set.Args(), args)
		v, err := m.values(set)
		require.NoError(t, err, args)
		require.Equal(t, want, v.On("tls"), args)
	}
}

// padded returns a topology that writes a value of the given size for each line.
func padded(size int) func() *Topology {
	return func() *Topology {
		top := New("padded")
		top.Stream(NewTopic("lines", serde.String, serde.String)).
			Map(func(string) string { return strings.Repeat("x", size) }).
			To(NewTopic("counts", serde.String, serde.String))
		return top
	}
}

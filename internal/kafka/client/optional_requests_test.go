package client

import (
	"bytes"
	"log/slog"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// IsUnsupported matches the text of franz-go's errors, so this test also guards against a change of that text.
func TestTruncationCheckIsSkippedWithoutOffsetForLeaderEpoch(t *testing.T) {
	without := kversion.Stable()
	without.SetMaxKeyVersion(kmsg.OffsetForLeaderEpoch.Int16(), -1)
	seed := kfake.SeedTopics(1, "in")
	for name, cl := range map[string]*kgo.Client{
		"not advertised":     kafkatest.NewClient(t, kafkatest.Fake(t, seed, kfake.MaxVersions(without)).ListenAddrs()),
		"excluded by option": kafkatest.NewClient(t, kafkatest.Fake(t, seed).ListenAddrs(), kgo.MaxVersions(without)),
	} {
		missing, err := MissingRequests(t.Context(), cl)
		require.NoError(t, err)
		require.Len(t, missing, 1, name)
		require.Equal(t, kmsg.OffsetForLeaderEpoch, missing[0].Key)

		read := kadm.Offsets{}
		read.AddOffset("in", 0, 5, 0)
		var log bytes.Buffer
		commits := &SharedCommits{Client: cl, Catalog: NewCatalog(kadm.NewClient(cl)), Log: slog.New(slog.NewTextHandler(&log, nil))}
		for range 2 {
			truncated, err := commits.FindTruncated(t.Context(), read)
			require.NoError(t, err, name)
			require.Empty(t, truncated)
		}
		require.Equal(t, 1, strings.Count(log.String(), "request=OffsetForLeaderEpoch"), name)
		_, err = FindTruncated(t.Context(), kadm.NewClient(cl), read)
		require.NoError(t, err, name)
	}
	require.False(t, IsUnsupported(kerr.NotLeaderForPartition))
}

func TestParseDeleteRetention(t *testing.T) {
	for value, want := range map[string]time.Duration{
		"0": 0, "3600000": time.Hour, "": 24 * time.Hour, "null": 24 * time.Hour, "-1": math.MaxInt64, "9223372036854775807": math.MaxInt64,
	} {
		require.Equal(t, want, ParseDeleteRetention(value), value)
	}
	require.Equal(t, 24*time.Hour, NewCatalog(nil).DeleteRetention("undescribed"))
}

package kafka_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bridge/kafka"
)

// putRow writes a tombstone if the value is empty.
func (s *site) putRow(key, value string) {
	r := &kgo.Record{Key: []byte(key), Timestamp: time.Now().Add(-time.Hour)}
	if value != "" {
		r.Value = []byte(value)
	}
	require.NoError(s.t, s.client.ProduceSync(s.t.Context(), r).FirstErr())
}

// stoppedDuringCompaction returns two sites, of which the second has copied the keys ann and bob. Bob has then had the values.
func stoppedDuringCompaction(t *testing.T, values ...string) (other, own *site) {
	other, own = newSite(t, 1, map[string]string{"cleanup.policy": "compact", "delete.retention.ms": "0"}), newSite(t, 1, nil)
	other.putRow("ann", "a")
	other.putRow("bob", "b")
	run := own.ingest("app", other)
	own.await("ab")
	run.Stop()
	for _, value := range values {
		other.putRow("bob", value)
	}
	other.putRow("cy", "c")
	other.fake.Compact()
	return other, own
}

func TestFromStopsIfATombstoneHasExpiredUnread(t *testing.T) {
	t.Parallel()
	for advice, apply := range map[string]func(own *site) []kafka.FromOption{
		"add kafka.SkipGaps()": func(*site) []kafka.FromOption { return []kafka.FromOption{kafka.SkipGaps()} },
		"write a tombstone": func(own *site) []kafka.FromOption {
			own.putRow("bob", "")
			return nil
		},
	} {
		other, own := stoppedDuringCompaction(t, "")
		err := own.ingest("app", other).Wait()
		require.ErrorContains(t, err, "has 1 rows whose keys the other topic has lost")
		require.ErrorContains(t, err, advice)
		own.ingest("app", other, apply(own)...)
		own.await("abc")
	}
}

func TestFromContinuesIfCompactionHasRemovedOnlyUpdates(t *testing.T) {
	t.Parallel()
	other, own := stoppedDuringCompaction(t, "x", "y")
	own.ingest("app", other)
	own.await("abyc")
}

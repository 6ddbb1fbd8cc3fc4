package operator

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/internal/test/kit/fuzztest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// fuzzEnvelope checks that whatever s accepts can be written and read again. The seed must be valid.
func fuzzEnvelope[T any](f *testing.F, s serde.Serde[T], seed string) {
	_, err := s.Decode([]byte(seed))
	require.NoError(f, err)
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		_, _ = ValueIn(data), ResultIn(data) // queries cut values out of envelopes without decoding them
		v, err := s.Decode(data)
		if err != nil {
			return
		}
		encoded, err := s.Append(nil, v)
		require.NoError(t, err)
		again, err := s.Decode(encoded)
		require.NoError(t, err)
		reencoded, err := s.Append(nil, again)
		require.NoError(t, err)
		require.Equal(t, encoded, reencoded)
	}, []byte(seed))
}

func FuzzForeignKeySubscription(f *testing.F) {
	fuzzEnvelope(f, SubscriptionSerde[string]{Value: serde.String}, "\x00\x02\x04\x01kv")
}

func FuzzForeignKeyResponse(f *testing.F) {
	fuzzEnvelope(f, ReportSerde[string]{Value: serde.String}, string([]byte{byte(reportResult), 2, 4, 'v'}))
}

func FuzzForeignKeySubscriberRow(f *testing.F) {
	fuzzEnvelope(f, subscriberSerde[string]{of: SubscriptionSerde[string]{Value: serde.String}}, "\x02\x01\x01h\x01x\x00\x02\x04\x01kv")
}

func FuzzForeignKeyResultRow(f *testing.F) {
	fuzzEnvelope(f, ForeignRowSerde[string]{Value: serde.String}, "\x02\x01v")
}

func FuzzJoinBufferRow(f *testing.F) {
	fuzzEnvelope(f, joinRecordSerde[string, string]{left: serde.String, right: serde.String}, "\x01\x02v")
}

func FuzzTableChange(f *testing.F) {
	fuzzEnvelope(f, ChangeSerde[string]{Value: serde.String}, "\x03\x01ab")
}

func FuzzGroupRow(f *testing.F) { fuzzEnvelope(f, GroupSerde[string]{Value: serde.String}, "\x02v") }

func FuzzExtendedGroupRow(f *testing.F) {
	fuzzEnvelope(f, GroupSerde[string]{Value: serde.String}, extendedGroup+"\x02\x02\x01xv")
}

func FuzzDeduplicationRow(f *testing.F) { fuzzEnvelope(f, SeenSerde{}, "\x02\x04") }

func FuzzCumulativeRow(f *testing.F) {
	fuzzEnvelope(f, unfoldedSerde[string, string]{values: listSerde[string]{of: serde.String}, total: serde.String}, "\x01\x01t\x01a\x01b")
}

func FuzzCogroupValue(f *testing.F) {
	streams := []serde.Serde[Contribution[string]]{contributionSerde[string, string]{value: serde.String}}
	fuzzEnvelope(f, cogroupSerde[string]{streams: streams}, "\x00v")
}

func FuzzSortedRow(f *testing.F) {
	fuzzEnvelope(f, OptionalSerde[string]{Value: serde.String}, "\x01v")
}

func FuzzRankingResult(f *testing.F) { fuzzEnvelope(f, rankingResultSerde{}, "\x02\x01a\x02bc") }

// The input is tried as the key and as the header of a pending record's row.
func FuzzDurableRecord(f *testing.F) {
	decode := func(headers []kgo.RecordHeader) (storedRecord, error) {
		return decodeStoredRecord(&store.Row[[]byte]{Headers: headers})
	}
	seed := storedRecord{since: 5, window: window.Millis(0, 10), idempotencyKey: "i", headers: []kgo.RecordHeader{{Key: "h"}}}
	seed.source = &kgo.Record{Topic: "in", Offset: 7, Timestamp: time.UnixMilli(3), Key: []byte("k"), Headers: []kgo.RecordHeader{{}}}
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		if p, err := parsePendingKey(string(data)); err == nil {
			again, err := parsePendingKey(p.rowKey)
			require.NoError(t, err)
			require.Equal(t, p, again)
		}
		if s, err := decode([]kgo.RecordHeader{{Key: pendingHeader, Value: data}}); err == nil {
			again, err := decode(s.encode())
			require.NoError(t, err)
			require.Equal(t, s, again)
		}
	}, seed.encode()[0].Value, []byte(newPendingRecord([]byte("k"), 7, true).rowKey))
}

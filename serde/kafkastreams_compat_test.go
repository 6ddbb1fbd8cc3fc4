package serde_test

import (
	"encoding/hex"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// storeRows are the rows of kafka-stores.txt of one kind.
func storeRows(t *testing.T, kind string) (rows [][]string) {
	text, err := os.ReadFile("testdata/kafka-stores.txt")
	require.NoError(t, err)
	for _, line := range strings.Split(strings.TrimSpace(string(text)), "\n") {
		if cols := strings.Split(line, "\t"); cols[0] == kind {
			rows = append(rows, cols)
		}
	}
	require.NotEmpty(t, rows)
	return rows
}

func unhex(t *testing.T, text string) []byte {
	data, err := hex.DecodeString(text)
	require.NoError(t, err)
	return data
}

// TestKafkaStores round-trips changelog records that Kafka Streams wrote for 10 ms window counts and session counts.
func TestKafkaStores(t *testing.T) {
	for store, keys := range map[string]serde.Serde[window.Key[string]]{
		"windows": serde.StoreWindowed(serde.String, 10*time.Millisecond), "sessions": serde.Windowed(serde.String),
	} {
		for _, cols := range storeRows(t, store) {
			first, err := strconv.ParseInt(cols[2], 10, 64)
			require.NoError(t, err)
			last, err := strconv.ParseInt(cols[3], 10, 64)
			require.NoError(t, err)
			requireEncoding(t, strings.Join(cols, " "), keys, windowKey(cols[1], first, last+1), unhex(t, cols[6]))
			if cols[4] != "" {
				n, err := strconv.ParseInt(cols[4], 10, 64)
				require.NoError(t, err)
				requireEncoding(t, strings.Join(cols, " "), serde.Int64, n, unhex(t, cols[7]))
			}
		}
	}
}

// Windowed keys must map to the same partitions as in Kafka Streams.
func TestInnerKeyMatchesKafkaStreams(t *testing.T) {
	for i, cols := range storeRows(t, "placed") {
		n, err := strconv.ParseInt(cols[1], 10, 32)
		require.NoError(t, err)
		s := []any{serde.TimeWindowed(serde.String, time.Minute), serde.Windowed(serde.String)}[i%2]
		key := flow.InnerKey.Part(unhex(t, cols[3]), serde.WindowBytes(s))
		require.Equal(t, cols[2], strconv.Itoa(int(flow.InnerKey.Place(key, int32(n)))), cols)
	}
}

func TestStoreWindowedErrors(t *testing.T) {
	s := serde.StoreWindowed(serde.String, time.Minute)
	_, err := s.Decode(make([]byte, 11))
	require.ErrorContains(t, err, "window store key of 11 bytes is too short for its 12-byte suffix")
	_, err = s.Decode(append(make([]byte, 12), 1))
	require.ErrorContains(t, err, "has sequence number 1, so it belongs to a join store")
	out, err := s.Append([]byte("x"), windowKey("k", 0, 1))
	require.ErrorContains(t, err, "its end would be lost")
	require.Equal(t, "x", string(out))
	_, err = serde.StoreWindowed(serde.String, 0).Decode(make([]byte, 12))
	require.ErrorContains(t, err, "must be a positive whole number of milliseconds")
	require.Equal(t, "store-time-windowed(string,60000)", serde.Describe(s))
	require.True(t, serde.Canonical(s))
	require.Equal(t, 0, serde.WindowBytes(serde.String))
}

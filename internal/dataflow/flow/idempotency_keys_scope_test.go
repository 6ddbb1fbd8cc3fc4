package flow

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestScopedIDSeparatesTenantsAndSources(t *testing.T) {
	record := func(offset int64, id, source, tenant string) *kgo.Record {
		return &kgo.Record{Topic: "t", Offset: offset, Headers: []kgo.RecordHeader{
			{Key: "id", Value: []byte(id)}, {Key: "source", Value: []byte(source)}, {Key: "tenant", Value: []byte(tenant)},
		}}
	}
	scoped := ScopedID("id", []string{"source", "tenant"})
	require.Equal(t, "id 31", idOf(record(0, "1", "a", "b"), ScopedID("id", nil)), "the derivation is a contract")
	require.Equal(t, "id 31 61 62", idOf(record(0, "1", "a", "b"), scoped))
	require.Equal(t, "id 31 61 62", idOf(record(1, "1", "a", "b"), scoped), "a duplicate")
	seen := map[string]bool{}
	for i, e := range [][3]string{{"1", "a", "b"}, {"1", "ab", ""}, {"1", "", "ab"}, {"1", "b", "a"}, {"", "a", "b"}, {"", "a", "b"}} {
		id := idOf(record(int64(i), e[0], e[1], e[2]), scoped)
		require.False(t, seen[id], e)
		seen[id] = true
	}
}

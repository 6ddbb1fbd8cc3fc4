package changelog

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

func TestEachClassOfFetchError(t *testing.T) {
	want := map[string]error{
		"retriable": kerr.NotLeaderForPartition, "out of range": ErrStartAdvanced, "truncated": ErrTruncated,
		"permanent": kerr.TopicAuthorizationFailed,
	}
	for class, fetches := range kafkatest.FetchErrors("t") {
		e := fetches.Errors()[0]
		require.ErrorIs(t, partitionError(e.Topic, e.Partition, e.Err), want[class], class)
	}
}

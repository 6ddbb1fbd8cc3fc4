package topicio

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

func TestEachClassOfFetchError(t *testing.T) {
	for class, fetches := range kafkatest.FetchErrors("t") {
		err := fetchError(t.Context(), fetches, Ranges{client.Partition("t", 0): {3, 9}})
		require.ErrorContains(t, err, "from offset 3", class)
		require.Equal(t, class == "retriable" || class == "out of range" || class == "truncated", client.IsTransient(err), class)
	}
}

package largeinputs

import (
	"bytes"
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

const documentBytes = 400_000

// declareCalls makes a large document of each record, passes it to a slow service, and returns the lengths of the replies.
func declareCalls(records stream.Stream[string, string]) stream.Stream[string, string] {
	echo := func(_ context.Context, document string) (string, error) {
		time.Sleep(50 * time.Millisecond)
		return strings.Clone(document), nil
	}
	return records.Map(func(letter string) string { return strings.Repeat(letter, documentBytes) }).
		MapAsync(100, echo).Map(func(reply string) string { return strconv.Itoa(len(reply)) })
}

func TestLargeRecordsWaitForASlowService(t *testing.T) {
	const perPartition = 200
	f, letter := newFixture(t), []byte("a")
	for p := range int32(partitions) {
		kafkatest.ProduceBatch(t, f.client, "large", p, kafkatest.ZstdBatch(t, perPartition, letter))
	}
	require.NoError(t, f.run("calls", limitMiB).Wait())
	f.requireOutput(partitions*perPartition, bytes.Repeat(letter, documentBytes))
}

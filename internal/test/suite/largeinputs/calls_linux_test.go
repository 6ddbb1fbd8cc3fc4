package largeinputs

import (
	"bytes"
	"context"
	"crypto/sha512"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

const documentBytes = 400_000

// declareCalls makes a large document of each record, passes it to a slow service, and returns the lengths of the replies.
func declareCalls(records stream.Stream[string, string]) stream.Stream[string, string] {
	var busy sync.Mutex // the service hashes one document at a time
	echo := func(_ context.Context, document string) (string, error) {
		busy.Lock()
		defer busy.Unlock()
		for range 3 {
			sha512.Sum512([]byte(document))
		}
		return strings.Clone(document), nil
	}
	return records.Map(func(letter string) string { return strings.Repeat(letter, documentBytes) }).
		MapAsync(100, echo).Map(func(reply string) string { return strconv.Itoa(len(reply)) })
}

func TestLargeRecordsWaitForASlowService(t *testing.T) {
	const perPartition = 200
	t.Setenv("WEIR_COMMIT_INTERVAL", "2s") // a commit empties the queues, which a busy machine fills slowly
	f, letter := newFixture(t), []byte("a")
	for p := range int32(partitions) {
		kafkatest.ProduceBatch(t, f.client, "large", p, kafkatest.ZstdBatch(t, perPartition, letter))
	}
	require.NoError(t, f.run("calls", limitMiB).Wait())
	f.requireOutput(partitions*perPartition, bytes.Repeat(letter, documentBytes))
}

//weir:integration
package throughput

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/tier"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	m.Run()
}

func TestVerifyCountsDuplicatesAndRejectsChangedMessages(t *testing.T) {
	records := []*kgo.Record{numbered(0), numbered(0), numbered(1)}
	read := func() ([]*kgo.Record, error) { return records, nil }
	duplicates, err := verify(2, read)
	require.NoError(t, err)
	require.Equal(t, 1, duplicates)

	records[2].Headers = records[2].Headers[:1]
	_, err = verify(2, read)
	require.ErrorContains(t, err, "wrong message")
}

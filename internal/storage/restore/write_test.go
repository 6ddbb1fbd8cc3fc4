package restore

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The client tells of what befalls itself, as that its context has ended, in a
// fetch of no topic.
func TestFetchOfNoTopic(t *testing.T) {
	r := &Restorer{}
	open, err := r.applyFetches(kgo.NewErrFetch(context.Canceled), map[string]*job{"a-changelog": {next: 3, end: 5}})
	require.NoError(t, err, "whether that ends the restore is not for who takes records to say")
	require.Equal(t, 1, open)
}

package route

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/query"
)

func TestQueryThatOutlastsADeploymentUsesTheCurrentStore(t *testing.T) {
	a := newApp(t, 2)
	a.assign(0, 1, -1)
	a.publish()
	try := func(earlier query.Store) error {
		_, err := a.instances[0].router.try(t.Context(), time.Time{}, earlier, 0, query.Request{Store: earlier.Name, Kind: query.Get})
		return err
	}
	require.NoError(t, try(query.Store{Name: "counts", Sub: 7, Partitions: partitions}))
	require.ErrorIs(t, try(query.Store{Name: "counts", Sub: 2, Partitions: partitions / 2}), query.ErrNotReady)
	require.ErrorIs(t, try(query.Store{Name: "dropped", Sub: 2, Partitions: partitions}), query.ErrUnknownStore)
}

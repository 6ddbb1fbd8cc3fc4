package route

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/query"
)

// externallyPartitioned is an app whose input comes from other producers.
type externallyPartitioned struct{ *app }

func (e externallyPartitioned) Store(name string) (query.Store, error) {
	s, err := e.app.Store(name)
	s.PartitionIsHint = true
	return s, err
}

func TestMissSearchesOtherInstances(t *testing.T) {
	a := newApp(t, 2)
	for p := range int32(partitions) {
		a.assign(p, int(p%2), -1)
	}
	a.rows[1] = []query.Row{{Key: []byte("\x00a"), Value: []byte("first")}}
	a.rows[2] = []query.Row{{Key: []byte("\x00a"), Value: []byte("second")}}
	a.publish()
	router := a.instances[0].router
	router.cfg.Stores = externallyPartitioned{a}
	got, err := router.Query(t.Context(), get("\x00absent"))
	require.NoError(t, err)
	require.Empty(t, got.Rows)

	a.assign(3, -1, -1)
	got, err = router.Query(t.Context(), get("\x00a"))
	require.NoError(t, err)
	require.Equal(t, a.rows[1], got.Rows)
	_, err = router.Query(within(t, 50*time.Millisecond), get("\x00absent"))
	require.ErrorIs(t, err, query.ErrNotReady, "the key may be on the unavailable partition")
}

// While an instance starts, the brokers name itself or its crashed predecessor as the owner of a task that it does not run yet.
func TestStartingInstanceWaitsForItsTask(t *testing.T) {
	for _, owner := range []Member{{Instance: "i0"}, {Instance: "predecessor"}} {
		a := newApp(t, 1)
		a.rows[0] = []query.Row{{Key: []byte("\x00a")}}
		router := a.instances[0].router
		router.groups.describe = func(context.Context) (*Group, error) {
			a.assign(0, 0, -1)
			return &Group{members: []Member{owner}, owners: map[assignor.Task]Member{{Sub: 2}: owner}}, nil
		}
		got, err := router.Query(t.Context(), get("\x00a"))
		require.NoError(t, err)
		require.Len(t, got.Rows, 1)
	}
}

type overloaded struct{}

func (overloaded) QueryPartition(context.Context, int32, query.Request) (query.Result, error) {
	return query.Result{}, ErrBusy
}

func TestBusyIsRetryable(t *testing.T) {
	i := newApp(t, 1).instances[0]
	i.router.cfg.Local = overloaded{}
	_, err := i.router.Query(t.Context(), get("a"))
	require.ErrorIs(t, err, query.ErrNotReady)
	require.Equal(t, map[Outcome]int{Busy: 1}, i.outcomes)
}

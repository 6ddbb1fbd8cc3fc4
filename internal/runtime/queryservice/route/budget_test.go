package route

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/query"
)

// A largeRowHolder returns a row of 10 kB, whose time is the page size that was requested.
type largeRowHolder struct{}

func (largeRowHolder) QueryPartition(_ context.Context, _ int32, r query.Request) (query.Result, error) {
	return query.Result{Rows: []query.Row{{Value: make([]byte, 10_000), Time: int64(r.MaxBytes)}}}, nil
}

func TestForwardedQueryTakesItsReplyFromTheBudget(t *testing.T) {
	const size = 8000
	a, budget := newApp(t, 2), query.NewBudget()
	a.instances[1].server = serve(t, Handler("shop", "i1", largeRowHolder{}, 4))
	a.assign(0, 1, -1)
	a.publish()
	budget.Add(size)
	router := a.instances[0].router
	router.cfg.Budget = budget
	scan := query.Request{Store: "counts", Kind: query.Range}

	slow, end := budget.Begin(t.Context())
	query.Hold(slow, size)
	_, err := router.Query(within(t, time.Second), scan)
	require.ErrorIs(t, err, query.ErrNoMemory)
	require.Equal(t, 1, a.instances[0].outcomes[Busy])

	end()
	got, err := router.Query(t.Context(), scan)
	require.NoError(t, err)
	require.EqualValues(t, size/8, got.Rows[0].Time, "half of the budget, for four copies")
}

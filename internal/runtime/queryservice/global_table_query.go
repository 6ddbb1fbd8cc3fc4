package queryservice

import (
	"context"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// queryGlobal serves a request from the local replica of a global table, once the table contains the records in
// Request.After.
func (s *Service) queryGlobal(ctx context.Context, store query.Store, r query.Request) (query.Result, error) {
	if err := s.awaitGlobal(ctx, store, r.After); err != nil {
		return query.Result{}, err
	}
	v := s.res.DB.GlobalView(store.Name)
	if v == nil {
		return query.Result{}, fmt.Errorf("global table %s: %w: the table is loading", store.Name, query.ErrNotReady)
	}
	a, err := query.ReadView(ctx, store, v, r, func() {}) // the view opens when the table has loaded
	if err != nil {
		return a, fmt.Errorf("global table %s: %w", store.Name, err)
	}
	return a, nil
}

// awaitGlobal waits until the given records have been applied to a global table.
func (s *Service) awaitGlobal(ctx context.Context, store query.Store, records []query.Offset) error {
	for _, o := range records {
		if o.Topic != store.Name {
			return fmt.Errorf("%w: global table %s does not read topic %s", query.ErrRejected, store.Name, o.Topic)
		}
		backoff := sleep.Backoff{Min: time.Millisecond, Max: 50 * time.Millisecond}
		for {
			var at []int64
			if v := s.res.DB.GlobalView(store.Name); v != nil { // the view is replaced after a corruption repair
				at = v.Reached()
			}
			if o.Partition >= 0 && int(o.Partition) < len(at) && at[o.Partition] > o.Offset {
				break
			}
			if backoff.Wait(ctx) != nil {
				return fmt.Errorf("%w: the query requires offset %d of topic %s, partition %d, "+
					"which the global table has not read yet: %w",
					query.ErrNotReady, o.Offset, o.Topic, o.Partition, ctx.Err())
			}
		}
	}
	return nil
}

package query

import "context"

// Local is a Router that queries only the partitions of one Holder and never contacts another instance.
type Local struct {
	Stores Stores
	Holder Holder
}

// Query implements Router.
func (l Local) Query(ctx context.Context, r Request) (Result, error) {
	s, err := l.Stores.Store(r.Store)
	if err != nil {
		return Result{}, err
	}
	return Dispatch(ctx, s, r, l.Holder.QueryPartition)
}

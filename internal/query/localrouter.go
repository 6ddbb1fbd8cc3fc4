package query

import "context"

// Local is a Router that queries only the partitions of one Holder and never contacts another instance.
type Local struct {
	Stores Stores
	Holder Holder
}

// Query implements Router.
func (l Local) Ask(ctx context.Context, r Request) (Answer, error) {
	s, err := l.Stores.Store(r.Store)
	if err != nil {
		return Answer{}, err
	}
	return Sweep(ctx, s, r, l.Holder.Answer)
}

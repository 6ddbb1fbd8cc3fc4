package queryservice

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/query"
)

// exposedStores is the part of a Service that callers outside the app may query.
type exposedStores struct{ *Service }

// hides accepts both names of a renamed store, in the argument and in the allow-list.
func (e exposedStores) hides(name string) bool {
	if e.cfg.Stores == nil || slices.Contains(e.cfg.Stores, name) {
		return false
	}
	all, _ := e.Service.Stores() // after an error, no store is found
	s, err := findStore(all, name)
	return err != nil || !slices.Contains(e.cfg.Stores, s.Name) && !slices.Contains(e.cfg.Stores, cmp.Or(s.Declared, s.Name))
}

// Stores implements query.Stores.
func (e exposedStores) Stores() ([]query.Store, error) {
	all, err := e.Service.Stores()
	if e.cfg.Stores == nil {
		return all, err
	}
	return slices.DeleteFunc(slices.Clone(all), func(s query.Store) bool { return e.hides(s.Name) }), err
}

// Store implements query.Stores. A store that is not exposed looks like one that does not exist.
func (e exposedStores) Store(name string) (query.Store, error) {
	stores, err := e.Stores()
	if err != nil {
		return query.Store{}, err
	}
	return findStore(stores, name)
}

// QueryPartition implements query.Holder, for forwarded queries without a peer token. Any client could have sent them.
func (e exposedStores) QueryPartition(ctx context.Context, partition int32, r query.Request) (query.Result, error) {
	if e.hides(r.Store) {
		return query.Result{}, fmt.Errorf("%w: store %q is not in queries-stores (Config.QueriesStores); to query it across "+
			"instances, give all of them the same queries-peer-token (QuerySecurity.PeerTokens)", query.ErrRejected, r.Store)
	}
	return e.Service.QueryPartition(ctx, partition, r)
}

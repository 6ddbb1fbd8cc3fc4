package queryservice

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/query"
)

var (
	_ query.Holder = (*Service)(nil)
	_ query.Stores = (*Service)(nil)
)

func (s *Service) published() (*topology, error) {
	if s.stopped.Load() {
		return nil, query.ErrStopped
	}
	if t := s.topology.Load(); t != nil {
		return t, nil
	}
	return nil, fmt.Errorf("%w: the app is starting", query.ErrNotReady)
}

// Stores implements query.Stores.
func (s *Service) Stores() ([]query.Store, error) {
	t, err := s.published()
	if err != nil {
		return nil, err
	}
	return t.stores, nil
}

// Store implements query.Stores.
func (s *Service) Store(name string) (query.Store, error) {
	t, err := s.published()
	if err != nil {
		return query.Store{}, err
	}
	store, err := findStore(t.stores, name)
	return store, cmp.Or(err, t.unavailable[store.Name])
}

func findStore(stores []query.Store, name string) (query.Store, error) {
	var names []string
	for _, store := range stores {
		if store.Name == name || store.Declared != "" && store.Declared == name {
			return store, nil
		}
		if store.RejectReason == "" {
			names = append(names, cmp.Or(store.Declared, store.Name))
		}
	}
	return query.Store{}, fmt.Errorf("%w %q; available stores: %s", query.ErrUnknownStore, name, strings.Join(names, ", "))
}

// QueryPartition implements query.Holder.
func (s *Service) QueryPartition(ctx context.Context, partition int32, r query.Request) (query.Result, error) {
	store, err := s.Store(r.Store)
	if err == nil {
		err = store.Check(r)
	}
	if err != nil {
		return query.Result{}, err
	}
	if store.Global {
		return s.queryGlobal(ctx, store, r)
	}
	t := assignor.Task{Sub: int32(store.Sub), Partition: partition}
	if assigned, _ := s.cfg.Workers.Owns(t); !assigned {
		return s.queryStandby(ctx, store, t, r)
	}
	need, err := s.awaitUpstream(ctx, store, partition, r.After)
	if err != nil {
		return query.Result{}, err
	}
	v := s.res.DB.View(store.Name, partition)
	if v == nil {
		return query.Result{}, fmt.Errorf("store %s, partition %d: %w: its task is starting on this instance",
			store.Name, partition, query.ErrNotReady)
	}
	var a query.Result
	if err = s.awaitView(ctx, store, partition, v, need); err == nil {
		a, err = query.ReadView(ctx, store, v, r, s.cfg.Workers.RequestViews)
	}
	if _, confirmed := s.cfg.Workers.Owns(t); err == nil && !confirmed { // a new owner may have committed newer state
		err = fmt.Errorf("%w: this instance cannot confirm that it is still in the consumer group, or the task is being reassigned",
			query.ErrNotReady)
	}
	if err != nil {
		return query.Result{}, fmt.Errorf("store %s, partition %d: %w", store.Name, partition, err)
	}
	return a, nil
}

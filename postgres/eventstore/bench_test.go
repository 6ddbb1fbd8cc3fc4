package eventstore_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/postgres/eventstore"
	"github.com/weirstream/weir/postgres/internal/pgtest"
)

// BenchmarkExecute runs commands from one client on 100 aggregates, each in its own transaction.
func BenchmarkExecute(b *testing.B) {
	a := definition()
	a.SnapshotEvery = 20
	store, n := eventstore.New(newDB(pgtest.Shared(b).Pool(b)), a), 0
	require.NoError(b, store.Check(b.Context()))
	for b.Loop() {
		n++
		_, _, err := store.Execute(b.Context(), nil, eventstore.ID{Key: fmt.Sprint(n % 100)}, command(n), deposit(1))
		require.NoError(b, err)
	}
}

// BenchmarkRebuild measures the store's share of a rebuild: the projection does nothing.
func BenchmarkRebuild(b *testing.B) {
	const aggregates, versions = 1000, 10
	store, n := eventstore.New(newDB(pgtest.Shared(b).Pool(b)), definition()), 0
	events := slices.Repeat([]change{deposited{1}}, versions)
	for i := range aggregates {
		_, err := store.Append(b.Context(), nil, eventstore.ID{Key: fmt.Sprint(i)}, 0, event.Meta{}, events...)
		require.NoError(b, err)
	}
	for b.Loop() {
		n++
		require.NoError(b, store.Rebuild(b.Context(), eventstore.Projection[change]{
			Name: fmt.Sprint(n), Apply: func(context.Context, pgx.Tx, event.Meta, change) error { return nil },
		}))
	}
	b.ReportMetric(float64(n*aggregates*versions)/b.Elapsed().Seconds(), "events/s")
}

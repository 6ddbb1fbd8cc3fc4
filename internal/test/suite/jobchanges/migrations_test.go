package jobchanges

import (
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// A purse has lost the field Cents, whose value its migration moves to Balance.
type (
	oldPurse[O any] struct {
		Cents, Balance int64
		Owner          O
	}
	purse[O any] struct {
		Balance int64
		Owner   O
	}
)

var deposits = stream.NewTopic("deposits", serde.String, serde.Int64)

func purses[P any](add func(*P, int64)) *stream.Topology {
	top := stream.New("app")
	top.Stream(deposits).GroupByKey().Aggregate("purses", func() (empty P) { return }, func(p P, n int64) P { add(&p, n); return p }).
		Updates().To(stream.NewTopic("purses", serde.String, serde.JSON[P]()))
	return top
}

func migratedPurses[O any]() *stream.Topology {
	top := purses(func(p *purse[O], n int64) { p.Balance += n })
	top.Migrate("purses", func(old oldPurse[O]) (purse[O], error) { return purse[O]{old.Cents, old.Owner}, nil })
	return top
}

func TestMigrationDoesNotRunAgainWhenANestedStructGrows(t *testing.T) {
	type (
		named   struct{ Name string }
		located struct{ Name, City string }
	)
	d := streamtest.New(t, purses(func(p *oldPurse[named], n int64) { p.Cents += n }))
	d.Send(deposits, "ann", 100, time.Unix(0, 0))
	for _, release := range []*stream.Topology{migratedPurses[named](), migratedPurses[located]()} {
		d.Restore(release)
		d.Send(deposits, "ann", 1, time.Unix(0, 0))
	}
	require.EqualValues(t, 102, maps.Collect(d.Store[string, purse[located]]("purses"))["ann"].Balance)
}

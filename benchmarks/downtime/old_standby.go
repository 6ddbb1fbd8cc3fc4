package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/test/kit/childapp"
	"github.com/weirstream/weir/stream"
)

// deduplicatingJob names the variant of the job whose state expires. It remembers each record for half a day.
const deduplicatingJob = "deduplicating"

const (
	day            = 24 * time.Hour
	standbyAgeDays = 30
)

func deduplicated(in stream.Stream[int64, int64]) stream.Stream[int64, int64] {
	return in.DeduplicateRecord("unique", func(r stream.Record[int64, int64]) (int64, error) { return r.Origin.Offset, nil }, day/2)
}

// measureOldStandby lets the standby replicas follow a month of event time, and then measures their takeover. Each day is committed before
// the next one, because an ID that expires within its own commit never reaches a replica.
func (g *harness) measureOldStandby(ctx context.Context) error {
	if err := g.awaitStandbys(ctx); err != nil {
		return err
	}
	for ; g.source.age > 0; g.source.age -= day {
		if err := errors.Join(g.input.Write(ctx, g.expired*int64(g.tasks)/standbyAgeDays), g.drain(ctx)); err != nil {
			return err
		}
	}
	if err := g.awaitCurrentStandbys(ctx); err != nil {
		return err
	}
	return g.measure(ctx, event{fmt.Sprintf("kill -9, not restarted, after %d expired IDs per task", g.expired), (*harness).killPermanently})
}

// lagChecks covers two of the checks in which an instance compares its replicas with their changelogs. The first allows for
// the input since the one before.
const lagChecks = 25 * time.Second

// awaitCurrentStandbys waits until no standby replica lags. The month has passed as fast as the machine allows, so they may be far behind,
// and a takeover would measure that lag instead of their age.
func (g *harness) awaitCurrentStandbys(ctx context.Context) error {
	lagged := time.Now()
	return g.await(ctx, "no standby lags", func() bool {
		if slices.ContainsFunc(g.instances.Living(), func(s *childapp.Instance) bool { return s.Now().Lagging > 0 }) {
			lagged = time.Now()
		}
		return time.Since(lagged) > lagChecks
	})
}

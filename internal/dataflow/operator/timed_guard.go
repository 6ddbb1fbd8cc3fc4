package operator

import (
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
)

// A timedGuard checks records against rows that expire, and so has to drop the records that are too old to be checked.
type timedGuard[K, V, A any] struct {
	aggregate[K, V, A]
	// The watermark at which this release rejects exactly the times that were late at the last commit. It is ahead of the real one if an
	// earlier release kept the rows for a shorter time.
	resumed int64
}

func (g *timedGuard[K, V, A]) open(t *flow.Env, s Spec[K, V, A]) error {
	part, log, progress, err := t.Store(int(s.Node), s.Descriptor)
	if err != nil {
		return err
	}
	store, err := store.OpenKeyValue(part, log, s.Value)
	if err != nil {
		return err
	}
	g.Spec, g.expiring, g.resumed = s, newExpiring(store, s.Node), progress.Closed
	return nil
}

// latenessWatermark returns the watermark that decides whether the current record is late. What was late once stays late.
func (g *timedGuard[K, V, A]) latenessWatermark(c *flow.Context) int64 {
	return max(g.expiryWatermark(c), g.resumed)
}

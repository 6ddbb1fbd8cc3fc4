package globaltable

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// take lets a table take what was fetched of a partition. A record whose serde fails for a while waits, and all that is
// behind it; what is before it can be looked up.
func (r *Reader) take(ctx context.Context, t *Table, p kgo.FetchPartition) error {
	var trouble flow.Trouble
	defer func() {
		if trouble.Err != nil {
			r.away(nil)
		}
	}()
	for {
		err := t.Take(p.Partition, p.Records, p.LastStableOffset)
		if !flow.Passes(err) {
			if trouble.Err != nil && err == nil {
				r.Log.Info("the serde works again", "table", t.Node.Name)
			}
			return err
		}
		now := time.Now().UnixMilli()
		wait, say := trouble.Again(err, now)
		if say {
			r.Log.Warn("a serde fails for now: its record waits, and is tried again", "table", t.Node.Name, "error", err)
		}
		r.away(fmt.Errorf("a serde of global table %s to work again: %w", t.Node.Name, err))
		if err := t.Flush(now); err != nil {
			return err
		}
		r.Count(t)
		if sleep.For(ctx, wait) != nil {
			return ctx.Err()
		}
	}
}

func (r *Reader) away(why error) {
	if r.Away != nil {
		r.Away(why)
	}
}

package engine

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/kafka/txn"
)

const (
	heldAfter = 10 * time.Second // how long a transaction may be open in a source before that is said, unless a test says otherwise
	heldAgain = time.Minute      // how often it is said of the same one
)

// A holdup is a partition whose committed records end before an offset, and the producer that keeps them from going on.
type holdup struct {
	topic     string
	partition int32
	from      int64
	producer  int64
}

// watchHeld says which transactions of other programs are open in sources for long: what is behind them is not read
// before they end, and that looks like a source without records. One instance looks for all.
func (e *Engine) watchHeld(ctx context.Context) error {
	after := cmp.Or(e.cfg.Replaced.HeldAfter, heldAfter)
	t := time.NewTicker(after / 4)
	defer t.Stop()
	topics := e.sources()
	said := map[holdup]time.Time{}
	for stood := (kadm.Offsets)(nil); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		}
		if !e.hasFirstTask() {
			continue
		}
		stands := e.held(ctx, topics)
		still := kadm.TopicsSet{} // most transactions are over by the next look
		stands.Each(func(o kadm.Offset) {
			if was, ok := stood.Lookup(o.Topic, o.Partition); ok && was.At == o.At {
				still.Add(o.Topic, o.Partition)
			}
		})
		if stood = stands; len(still) > 0 {
			e.tellOfHeld(ctx, still, after, said)
		}
	}
}

// held returns where readers of committed records must stop in partitions that hold more. Brokers that cannot be asked are
// the workers' concern.
func (e *Engine) held(ctx context.Context, topics []string) kadm.Offsets {
	stands := kadm.Offsets{}
	stable, err := e.admin.ListCommittedOffsets(ctx, topics...)
	if err != nil {
		return nil
	}
	ends, err := e.admin.ListEndOffsets(ctx, topics...)
	if err != nil {
		return nil
	}
	stable.Each(func(o kadm.ListedOffset) {
		if end, ok := ends.Lookup(o.Topic, o.Partition); ok && o.Err == nil && end.Err == nil && end.Offset > o.Offset {
			stands.AddOffset(o.Topic, o.Partition, o.Offset, -1)
		}
	})
	return stands
}

func (e *Engine) tellOfHeld(ctx context.Context, held kadm.TopicsSet, after time.Duration, said map[holdup]time.Time) {
	holders, err := txn.Holders(ctx, e.admin, held)
	if err != nil {
		if e.catalog().Lacks("DESCRIBE", "transactions") && ctx.Err() == nil {
			e.cfg.Log.Warn("sources have records that are not committed, and whose they are cannot be asked", "topics", held.Topics(), "error", err)
		}
		return
	}
	open := map[holdup]bool{}
	for _, h := range holders {
		key := holdup{h.Topic, h.Partition, h.From, h.Producer}
		open[key] = true
		if time.Since(h.Since) < after || time.Since(said[key]) < heldAgain {
			continue
		}
		said[key] = time.Now()
		text := "a source waits for another program's transaction to end: records behind it are not read before"
		if h.IsHanging {
			text += "; it hangs, and streamrun txn abort ends it"
		}
		e.cfg.Log.Warn(text, h.Attrs()...)
	}
	for key := range said {
		if !open[key] {
			delete(said, key)
		}
	}
}

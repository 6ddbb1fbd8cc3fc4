package engine

import (
	"context"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// answerGlobal answers from a global table, which the instance has whole, as soon as it has read the records that are asked for.
func (e *Engine) answerGlobal(ctx context.Context, s query.Store, r query.Request) (query.Answer, error) {
	if err := e.hasRead(ctx, s, r.After); err != nil {
		return query.Answer{}, err
	}
	v := e.db.GlobalView(s.Name)
	if v == nil {
		return query.Answer{}, fmt.Errorf("global table %s: %w", s.Name, query.ErrNotReady)
	}
	a, err := query.Look(ctx, s, v, r, func() {}) // it is opened as soon as the table is whole
	if err != nil {
		return a, fmt.Errorf("global table %s: %w", s.Name, err)
	}
	return a, nil
}

// hasRead waits until records of a global table's topic are in the table.
func (e *Engine) hasRead(ctx context.Context, s query.Store, records []query.Offset) error {
	for _, o := range records {
		if o.Topic != s.Name {
			return fmt.Errorf("%w: global table %s has the records of its own topic, and none of topic %s", query.ErrRefused, s.Name, o.Topic)
		}
		for pause := time.Millisecond; ; pause = min(2*pause, 50*time.Millisecond) {
			var at []int64
			if v := e.db.GlobalView(s.Name); v != nil { // another one after damage to the disk
				at = v.Reached()
			}
			if o.Partition >= 0 && int(o.Partition) < len(at) && at[o.Partition] > o.Offset {
				break
			}
			if sleep.For(ctx, pause) != nil {
				return fmt.Errorf("%w: offset %d of topic %s, partition %d, is not read yet: %w",
					query.ErrNotReady, o.Offset, o.Topic, o.Partition, ctx.Err())
			}
		}
	}
	return nil
}

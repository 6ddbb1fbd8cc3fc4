package worker

import (
	"context"
	"time"
)

// inheritFor bounds what is asked of the brokers about lost members.
const inheritFor = 10 * time.Second

// inherit ends, in the background, the transactions of members that the group has lost: tasks that were theirs cannot be
// opened before that. If it fails, the transactions time out.
func (w *Worker) inherit(ctx context.Context) {
	if w.cfg.Heir == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, inheritFor)
	w.opening.Add(1)
	go func() {
		defer w.opening.Done()
		defer cancel()
		ended, err := w.cfg.Heir.Inherit(ctx)
		if len(ended) > 0 {
			w.cfg.Log.Info("the group has lost members: what they had not committed is dropped, and done again", "transactional_id", ended)
		}
		if err != nil && ctx.Err() == nil {
			w.cfg.Log.Warn("if a lost member has left a transaction open, its tasks wait until that times out", "error", err)
		}
	}()
}

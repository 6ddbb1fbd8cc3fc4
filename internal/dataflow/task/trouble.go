package task

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A trouble is a failure of a serde that will pass. The task does nothing until then, and the worker goes on: what was
// done is committed, other tasks run, and the group hears of the worker.
type trouble struct {
	flow.Trouble
	until int64 // on the engine's clock
}

// Trouble is what the task waits for to pass, nil if it waits for nothing of the kind.
func (t *Task) Trouble() error {
	if t.trouble == nil {
		return nil
	}
	return t.trouble.Err
}

// rests reports whether the task waits for a serde to work again.
func (t *Task) rests() bool { return t.trouble != nil && t.cfg.Now() < t.trouble.until }

// putBack takes a record back that could not be decoded for now, and reports whether it was one. Nothing has been done
// with it yet.
func (t *Task) putBack(in *Input, r *kgo.Record) bool {
	err := t.ctx.Err
	if !flow.Passes(err) {
		return false
	}
	t.ctx.Err = nil
	in.unpop(r)
	in.read--
	now := t.cfg.Now()
	if t.trouble == nil {
		t.trouble = &trouble{}
	}
	wait, say := t.trouble.Again(err, now)
	if t.trouble.until = now + wait.Milliseconds(); say {
		t.flow.Log.Warn("a serde fails for now: its record waits, and is tried again", "task", t.ID, "error", err)
	}
	return true
}

// over forgets a trouble: a record was decoded.
func (t *Task) over() {
	t.flow.Log.Info("the serde works again", "task", t.ID)
	t.trouble = nil
}

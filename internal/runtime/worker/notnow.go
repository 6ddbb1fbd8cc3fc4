package worker

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/task"
)

// A serde may fail for now in the middle of a record, when a window closes, in a commit, or when rows are written to Pebble;
// a service that a user's function calls may be away.
// What was done since the last commit is dropped then, and the task rests for a while before it is opened anew: no transaction
// is open meanwhile, and the others go on. (A record that cannot be decoded when it is read waits in its task.)

// notNow says what to do about an error: nothing but wait, if it is that of a serde which will work again.
func (w *Worker) notNow(ctx context.Context, err error) error {
	var of *taskError
	if !flow.Passes(err) || !errors.As(err, &of) {
		return err
	}
	if ctx.Err() != nil {
		return unsettled(err) // stopping: who gets the task next does it again
	}
	wait, say := w.trouble(of.id, of.err)
	if say {
		w.cfg.Log.Warn("a serde or a service fails for now: what was done since the last commit is dropped, and done again", "task", of.id,
			"worker", w.cfg.Client.Instance, "error", of.err)
	}
	w.cfg.Metrics.Aborts.Inc()
	w.pace.fewer()
	if rerr := w.anew(ctx); rerr != nil {
		return errors.Join(err, rerr)
	}
	if h := w.tasks[of.id]; h != nil {
		grant := h.grant
		w.drop(of.id)
		w.begin(ctx, grant, wait)
	}
	return nil
}

// trouble notes that a task cannot go on because of a serde, and returns how long to let it rest, and whether to say so.
func (w *Worker) trouble(id task.ID, err error) (wait time.Duration, say bool) {
	if w.troubles[id] == nil {
		w.troubles[id] = &flow.Trouble{}
	}
	return w.troubles[id].Again(err, time.Now().UnixMilli())
}

// unsettled makes of a serde's failure in a commit, if it will pass, one of the interval.
func unsettled(err error) error {
	if !flow.Passes(err) {
		return err
	}
	return &checkpoint.NotCommittedError{Err: err}
}

// ofSerde says which task an error of its state is of if a serde is to blame, and not the disk.
func ofSerde(t *task.Task, err error) error {
	if !flow.Passes(err) {
		return err
	}
	return by(t, err)
}

// troubleOf is what a running task has to do with a serde that fails for now; nil once it has got over that.
func (w *Worker) troubleOf(t *task.Task) error {
	trouble := w.troubles[t.ID]
	switch {
	case t.Trouble() != nil:
		return t.Trouble()
	case trouble == nil:
		return nil
	case t.Changed() || !idle(t):
		return trouble.Err
	}
	w.gotOver(t)
	return nil
}

// gotOver forgets the trouble that a task had: what it did since then is committed.
func (w *Worker) gotOver(t *task.Task) {
	if w.troubles[t.ID] != nil {
		w.cfg.Log.Info("the serde or service works again", "task", t.ID)
		delete(w.troubles, t.ID)
	}
}

// fewer lets the next intervals be shorter than the one in which a serde failed. It may fail now and then for long, and an
// interval is committed only if it did not fail in it at all.
func (p *pace) fewer() {
	most := p.few
	if most == 0 {
		most = math.MaxInt
	}
	p.few = max(min(p.did, most)/4, 1)
}

// inTrouble reports whether a task waits for a serde, or has done nothing yet since it did.
func (w *Worker) inTrouble() bool {
	for id := range w.troubles {
		if w.tasks[id] != nil {
			return true
		}
		delete(w.troubles, id) // it is another's
	}
	return false
}

// more lets the next interval be longer, after one was committed.
func (p *pace) more() {
	const enough = 1 << 20
	if p.few *= 2; p.few > enough {
		p.few = 0
	}
}

// full reports whether an interval that is to be short is to end.
func (p *pace) full() bool { return p.few > 0 && p.did >= p.few }

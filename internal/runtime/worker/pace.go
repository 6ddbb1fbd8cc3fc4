package worker

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/dataflow/task"
)

// A pace is what keeps a worker in time, whatever users' functions take. They run
// when records are processed, when windows close and timers ring, and in commits,
// for updates. Only records can be interrupted after each: of all else, as much is
// done at a time as fits between two looks at the clock, going by what it took before.
type pace struct {
	pause atomic.Bool // tasks return after the record at hand, since the clock is to be looked at
	alarm *time.Timer // sets pause

	turn int // counts the steps of tasks, so that each has its turn
	rows int // most rows that may be dirty when an interval ends

	// Once a record took so long that a transaction could have timed out, what is written is held back until an interval ends, so that
	// nothing is open while records are processed. That lasts until such a record is committed. If the interval was dropped, and
	// it was the machine that took so long, there is none: then it lasts until all is done again.
	holds bool
	long  bool // the interval under way has such a record: it ends at once
	again int  // records and results that are to be done again

	did int // records and results of the interval
	few int // how many it may have, for a while after a serde has failed; 0: any number

	slow slowness
}

const (
	firstRecords = 16 // what is done before anything is known of how long it takes: records
	firstClose   = 16 // results of closed windows
	firstRows    = 16 // rows whose updates are emitted in the first commit
)

// fit returns how much to do at a time after n took so long.
func fit(n, most int, took time.Duration) int {
	switch {
	case took > tick:
		return max(int(time.Duration(n)*tick/took), 1)
	case took < tick/8:
		return min(8*n, most)
	}
	return n
}

// begin lets a task work until it is time to look at the clock. What suddenly takes
// long must not take that many times over.
func (p *pace) begin() {
	p.pause.Store(false)
	if p.alarm == nil {
		p.alarm = time.AfterFunc(tick, func() { p.pause.Store(true) })
		return
	}
	p.alarm.Reset(tick)
}

// flushed adapts how many rows may be dirty to what it took to hand on the updates of
// some. Only users' functions take long for each. Where they do not, a commit may have
// all rows that an interval changes: to commit sooner would cost more than it saves.
func (p *pace) flushed(rows int, took, interval time.Duration) {
	if rows == 0 {
		return
	}
	const slow = 100 * time.Microsecond // for one row
	each, budget := took/time.Duration(rows), max(interval, tick)
	if each > slow && took > budget {
		p.rows = max(int(budget/each), 1)
		return
	}
	if each <= slow {
		budget = longFlush
	}
	if rows >= p.rows/2 && took < budget/8 {
		p.rows = min(8*p.rows, 1<<30)
	}
}

// room is how many records may be processed before it is time to see whether more rows are dirty than may be. Where an
// interval's records have changed few rows, or none, there is room for more of them.
func (p *pace) room(dirty int) int {
	each := min(max(p.did/(dirty+1), 1), 8) // records to a row
	return max((p.rows-dirty)*each, 1)
}

// longFlush is what the updates of one commit may take, where none takes long: far less
// than a transaction may.
const longFlush = 2 * time.Second

// ended tells that an interval was committed, or dropped.
func (p *pace) ended(committed bool) {
	switch {
	case !committed:
		p.again = max(p.again, p.did)
	case p.long || p.did >= p.again:
		p.holds, p.again = false, 0
	default:
		p.again -= p.did
	}
	p.long, p.did = false, 0
}

// next returns the task whose turn it is.
func (p *pace) next(tasks []*task.Task) *task.Task {
	p.turn++
	return tasks[p.turn%len(tasks)]
}

// step lets a task do some work, and reports whether it has more.
func (w *Worker) step(t *task.Task) (more bool, err error) {
	began, before := time.Now(), t.Read()
	if w.began.IsZero() {
		w.began = began
	}
	h := w.tasks[t.ID]
	h.step, h.closeStep = cmp.Or(h.step, firstRecords), cmp.Or(h.closeStep, firstClose)
	limit := min(h.step, w.pace.room(w.dirtyRows()))
	if few := w.pace.few; few > 0 {
		limit, h.closeStep = min(limit, few), min(h.closeStep, few)
	}
	t.Pace(h.closeStep, w.pace.slow.watch)
	w.pace.begin()
	more, err = t.Step(limit)
	read := int(t.Read() - before)
	if w.pace.did += cmp.Or(read, h.closeStep); err != nil {
		return false, by(t, err)
	}
	took := time.Since(began)
	w.cfg.Metrics.Processed(int64(read), took)
	w.late(took)
	w.slow(cmp.Or(read, h.closeStep), took, more || took > tick)
	if read > 0 && (took > tick || read == h.step) {
		h.step = fit(read, stepRecords, took)
	}
	if read == 0 || t.Firing() {
		h.closeStep = fit(h.closeStep, task.CloseStep, took)
	}
	return more, nil
}

// dirtyRows is the number of rows changed since the last commit.
func (w *Worker) dirtyRows() (n int) {
	for _, t := range w.running {
		n += t.Dirty()
	}
	return n
}

// emitting is about how long results and updates took that tasks have handed on since it was last called.
func (w *Worker) emitting() (d time.Duration) {
	for _, t := range w.running {
		d += t.Emitting()
	}
	return d
}

// waited is how long tasks have waited for calls that run beside them.
func (w *Worker) waited() (d time.Duration) {
	for _, t := range w.running {
		d += t.Waited()
	}
	return d
}

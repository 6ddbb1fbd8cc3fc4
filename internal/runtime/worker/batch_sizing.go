package worker

import (
	"cmp"
	"math"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/dataflow/task"
)

// pace sizes units of work so that the worker commits on time even with slow user functions. Record processing can
// yield after any record. Closing windows, firing timers and flushing updates cannot, so their batch sizes adapt to
// measured durations.
//
// It belongs to the worker goroutine, except that the alarm sets pause.
type pace struct {
	cfg *Config

	pause atomic.Bool // makes the task yield after the current record
	alarm *time.Timer // sets pause

	turn         int // round-robin position among the tasks
	maxDirtyRows int // number of dirty rows that triggers a commit

	// bufferOutput is set after a step took long enough to risk a transaction timeout. Output is then buffered until
	// the commit, so that no transaction is open during processing. It is cleared when the slow record commits or, if
	// the delay does not recur after an abort, when all aborted work has been redone.
	bufferOutput bool
	overran      bool // the current interval had such a step and must commit immediately
	toReplay     int  // aborted records and results that remain to be redone

	workDone  int // records and results in the current interval
	workLimit int // cap on workDone after a transient error or throttling; 0 means no limit

	throttleLogged time.Time // see adaptToQuota

	profile slowProfile
}

const (
	initialStepRecords  = 16 // records in a task's first step, before any duration is known
	initialCloseResults = 16 // window results in a task's first step
	initialDirtyRows    = 16 // dirty rows in the first commit
)

// nextStepSize returns the size of the next step, given the duration of a step of size n. It aims for at most one tick.
func nextStepSize(n, limit int, took time.Duration) int {
	switch {
	case took > tick:
		return max(int(time.Duration(n)*tick/took), 1)
	case took < tick/8:
		return min(8*n, limit)
	}
	return n
}

// startStep sets the alarm that makes a task yield after one tick, in case records suddenly become slow.
func (p *pace) startStep() {
	p.pause.Store(false)
	if p.alarm == nil {
		p.alarm = time.AfterFunc(tick, func() { p.pause.Store(true) })
		return
	}
	p.alarm.Reset(tick)
}

// observeFlush adapts maxDirtyRows to the time taken to emit the updates of a commit. The limit shrinks only for slow
// user functions; otherwise the extra commits would cost more than they save.
func (p *pace) observeFlush(rows int, took, interval time.Duration) {
	if rows == 0 {
		return
	}
	const slow = 100 * time.Microsecond // per row
	each, budget := took/time.Duration(rows), max(interval, tick)
	if each > slow && took > budget {
		p.maxDirtyRows = max(int(budget/each), 1)
		return
	}
	if each <= slow {
		budget = maxFlushTime
	}
	if rows >= p.maxDirtyRows/2 && took < budget/8 {
		p.maxDirtyRows = min(8*p.maxDirtyRows, 1<<30)
	}
}

// recordBudget returns how many records to process before checking maxDirtyRows again. It is larger if few records
// change a row.
func (p *pace) recordBudget(dirty int) int {
	each := min(max(p.workDone/(dirty+1), 1), 8) // records per dirty row
	return max((p.maxDirtyRows-dirty)*each, 1)
}

// maxFlushTime is the flush budget of a commit without slow functions. It is far below the transaction timeout.
const maxFlushTime = 2 * time.Second

// endInterval records that the current interval was committed or aborted.
func (p *pace) endInterval(committed bool) {
	switch {
	case !committed:
		p.toReplay = max(p.toReplay, p.workDone)
	case p.overran || p.workDone >= p.toReplay:
		p.bufferOutput, p.toReplay = false, 0
	default:
		p.toReplay -= p.workDone
	}
	p.overran, p.workDone = false, 0
}

// next returns the next task in round-robin order.
func (p *pace) next(tasks []*task.Task) *task.Task {
	p.turn++
	return tasks[p.turn%len(tasks)]
}

// step runs one batch of a task's work and reports whether more is pending. dirty is the number of dirty rows in all
// tasks.
func (p *pace) step(entry *assignedTask, dirty int) (more bool, err error) {
	t := entry.task
	began, before := time.Now(), t.Read()
	entry.step, entry.closeStep = cmp.Or(entry.step, initialStepRecords), cmp.Or(entry.closeStep, initialCloseResults)
	limit := entry.step
	if !t.IsStateless() {
		limit = min(limit, p.recordBudget(dirty))
	}
	if workLimit := p.workLimit; workLimit > 0 {
		limit, entry.closeStep = min(limit, workLimit), min(entry.closeStep, workLimit)
	}
	t.Pace(entry.closeStep, p.profile.watch)
	p.startStep()
	more, err = t.Step(limit)
	p.alarm.Stop() // it would wake an idle process
	read := int(t.Read() - before)
	if p.workDone += cmp.Or(read, entry.closeStep); err != nil {
		return false, wrapTaskError(t, err)
	}
	took := time.Since(began)
	p.cfg.Metrics.Processed(int64(read), took)
	p.checkOverrun(took)
	p.detectSlow(cmp.Or(read, entry.closeStep), took, more || took > tick)
	if read > 0 && (took > tick || read == entry.step) {
		entry.step = nextStepSize(read, stepRecords, took)
	}
	if read == 0 || t.Firing() {
		entry.closeStep = nextStepSize(entry.closeStep, task.CloseStep, took)
	}
	return more, nil
}

// shrinkInterval limits the next intervals to a quarter of the work of the interval that failed. An interval commits
// only if every call in it succeeds, so short intervals allow progress despite intermittent errors.
func (p *pace) shrinkInterval() {
	limit := p.workLimit
	if limit == 0 {
		limit = math.MaxInt
	}
	p.workLimit = max(min(p.workDone, limit)/4, 1)
}

// growInterval doubles the work limit after a successful commit, and eventually removes it.
func (p *pace) growInterval() {
	const maxLimit = 1 << 20
	if p.workLimit *= 2; p.workLimit > maxLimit {
		p.workLimit = 0
	}
}

// intervalFull reports whether the current interval has reached its work limit.
func (p *pace) intervalFull() bool { return p.workLimit > 0 && p.workDone >= p.workLimit }

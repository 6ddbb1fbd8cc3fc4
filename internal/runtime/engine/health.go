package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/redact"
	"github.com/weirstream/weir/internal/runtime/worker"
	"github.com/weirstream/weir/internal/storage/changelog"
)

const (
	// workerStuckAfter is how long one iteration of a worker's loop may take before the health check fails. It is
	// generous because user functions may be slow, and a restart would only run them again.
	workerStuckAfter = 30 * time.Minute
	// workerWarnAfter is how long one iteration of a worker's loop may take before a warning is logged.
	workerWarnAfter = time.Minute
	// shutdownStuckAfter is how long shutdown may take before the health check fails. Broker requests time out much
	// earlier.
	shutdownStuckAfter = 2 * time.Minute
	// restoreStalledAfter is how long a restore may make no progress before the readiness check reports the stall.
	restoreStalledAfter = 10 * time.Second
)

// Phases with a special meaning. Any other phase completes the sentence "the app is waiting ...".
const (
	phaseRunning = ""
	phaseStopped = "stopped"
	phaseIdle    = "idle" // a deployment has stopped the instance, which has no tasks to wait for
)

var errStopped = errors.New("the app has stopped")

// health tracks the readiness and liveness of an instance. It is safe for concurrent use.
type health struct {
	cfg     *Config
	workers *workerSet

	phase      atomic.Value          // string; the current startup or recovery step
	connecting atomic.Bool           // no broker has responded yet
	globalErr  atomic.Pointer[error] // transient error that blocks a global table; may point to nil
	restoring  changelog.Progress    // updated by the restorers of active tasks

	mu            sync.Mutex   // guards the fields below
	samples       []loopSample // by worker index
	stoppingSince time.Time    // zero unless the workers are stopping
	replayed      int64        // total changelog records restored, as of the last sample
	replayedAt    time.Time    // when a restore last made progress or had nothing to do
	runErr        error        // the error from Run, unless shutdown was requested
}

func (h *health) setPhase(phase string) { h.phase.Store(phase) }

// loopSample records when a worker was last seen to complete a loop iteration.
type loopSample struct {
	state  *worker.State
	at     time.Time
	stall  time.Duration // since at, as of the last sample
	warned bool          // the current stall has been logged
}

// monitor samples the progress of the workers until ctx is done.
func (h *health) monitor(ctx context.Context, cl *kgo.Client) error {
	h.mu.Lock()
	h.samples, h.stoppingSince, h.replayedAt = nil, time.Time{}, time.Now()
	h.mu.Unlock()
	t := time.NewTicker(min(cmp.Or(h.cfg.Replaced.StuckAfter, workerStuckAfter)/4, restoreStalledAfter/4))
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			h.mu.Lock()
			h.stoppingSince = time.Now()
			h.mu.Unlock()
			return nil
		case <-t.C:
			h.sample(ctx, cl)
		}
	}
}

// sample records which workers have made progress. A worker does not count as stuck while the brokers are unreachable.
func (h *health) sample(ctx context.Context, cl *kgo.Client) {
	workers := h.workers.all()
	now := time.Now()
	h.mu.Lock()
	if n := h.restoring.Records.Load(); n != h.replayed || h.restoring.Remaining.Load() == 0 {
		h.replayed, h.replayedAt = n, now
	}
	var blocked []int
	for i, w := range workers {
		if i == len(h.samples) {
			h.samples = append(h.samples, loopSample{})
		}
		if s := w.Heartbeat(); h.samples[i].state != s {
			h.samples[i] = loopSample{state: s, at: now}
		} else {
			blocked = append(blocked, i)
		}
	}
	h.mu.Unlock()
	if len(blocked) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	brokersDown := cl.Ping(ctx) != nil
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, i := range blocked {
		t := &h.samples[i]
		if brokersDown {
			t.at = now
		}
		t.stall = now.Sub(t.at)
		if !t.warned && t.stall > cmp.Or(h.cfg.Replaced.StuckAfter/2, workerWarnAfter) {
			t.warned = true
			h.cfg.Log.Warn("worker is making no progress; a user function may be blocked, or a partition may not be accepting writes; "+
				"if this lasts, look for the blocked function in a goroutine dump, and restart the instance",
				"worker", workerName(h.cfg.Instance, i), "since", utc(t.at))
		}
	}
}

// longestStall returns for how long the slowest worker has made no progress.
func (h *health) longestStall() (longest time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, t := range h.samples {
		longest = max(longest, t.stall)
	}
	return longest
}

// blocked returns an error if a worker has stalled for long enough to be logged, and cannot commit its transaction any more.
func (h *health) blocked() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, t := range h.samples {
		if t.warned && t.stall > cmp.Or(h.cfg.Replaced.StuckAfter/2, h.cfg.TransactionTimeout) && h.stoppingSince.IsZero() {
			return failure{"worker", fmt.Errorf("the app is waiting for worker %s, which has made no progress since %s; a user "+
				"function may be blocked, or a partition may not be accepting writes", workerName(h.cfg.Instance, i), utc(t.at))}
		}
	}
	return nil
}

// recordRoundEnd notes that the workers have stopped, and that no others start for now.
func (h *health) recordRoundEnd() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.samples, h.stoppingSince = nil, time.Time{}
}

// recordExit records the result of Run.
func (h *health) recordExit(runCtx context.Context, err error) {
	h.setPhase(phaseStopped)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.samples, h.stoppingSince = nil, time.Time{}
	if err != nil && runCtx.Err() == nil {
		h.runErr = err
	}
}

// live returns an error if Run has failed, shutdown hangs or a worker is stuck.
func (h *health) live() error {
	now := time.Now()
	h.mu.Lock()
	defer h.mu.Unlock()
	switch after := cmp.Or(h.cfg.Replaced.StuckAfter, shutdownStuckAfter); {
	case h.runErr != nil:
		return fmt.Errorf("the app has stopped: %w", redact.LogOnly(h.runErr))
	case !h.stoppingSince.IsZero() && now.Sub(h.stoppingSince) > after:
		return fmt.Errorf("the app has been shutting down since %s; a user function may be blocked; if you kill the process, "+
			"the next start resumes from the last commit", utc(h.stoppingSince))
	case !h.stoppingSince.IsZero():
		return nil
	}
	for i, t := range h.samples {
		if now.Sub(t.at) > cmp.Or(h.cfg.Replaced.StuckAfter, workerStuckAfter) {
			return fmt.Errorf("worker %s has made no progress since %s; a user function may be blocked; restarting the process "+
				"resumes from the last commit", workerName(h.cfg.Instance, i), utc(t.at))
		}
	}
	return nil
}

// ready returns nil if every task assigned to this instance is running. Otherwise the error describes what the app is
// waiting for.
func (h *health) ready() error {
	if cause := h.globalErr.Load(); cause != nil && *cause != nil {
		return failure{"global table", fmt.Errorf("the app is waiting for %w", *cause)}
	}
	switch phase, _ := h.phase.Load().(string); phase {
	case phaseRunning, phaseIdle:
	case phaseStopped:
		return errStopped
	default:
		return fmt.Errorf("the app is waiting %s", phase)
	}
	for _, w := range h.workers.all() {
		if s := w.State(); !s.Assigned || s.Running < s.Tasks {
			return h.notReady(s)
		}
	}
	return nil
}

// notReady returns an error that describes what a worker is waiting for, including the progress of a restore.
func (h *health) notReady(s worker.State) error {
	if s.WaitErr != nil {
		return failure{"task", fmt.Errorf("the app is waiting for %s: %w", s.WaitReason, redact.LogOnly(s.WaitErr))}
	}
	left := h.restoring.Remaining.Load()
	if left <= 0 {
		return errors.New("the app is waiting for " + s.WaitReason)
	}
	text := fmt.Sprintf("the app is waiting for %s: %d changelog records remaining", s.WaitReason, left)
	h.mu.Lock()
	defer h.mu.Unlock()
	if read := h.replayedAt; time.Since(read) > cmp.Or(h.cfg.Replaced.StuckAfter, restoreStalledAfter) {
		return failure{"restore", fmt.Errorf("%s; no progress since %s, possibly because of an open transaction in the changelog: "+
			"see streamrun txn list", text, utc(read))}
	}
	return errors.New(text)
}

func utc(t time.Time) string { return t.UTC().Format(time.RFC3339) }

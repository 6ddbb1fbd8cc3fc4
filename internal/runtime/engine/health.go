package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/runtime/worker"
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

// A pulse shows whether the engine goes on by itself.
type pulse struct {
	mu            sync.Mutex
	samples       []loopSample // by worker
	stoppingSince time.Time
	replayed      int64     // records of changelogs, in all
	replayedAt    time.Time // when that changed
	runErr        error     // what Run has returned, unless it was asked to end
}

// loopSample records when a worker was last seen to complete a loop iteration.
type loopSample struct {
	state  *worker.State
	at     time.Time
	warned bool // the current stall has been logged
}

// monitor samples the progress of the workers until ctx is done.
func (e *Engine) monitor(ctx context.Context) error {
	p := &e.pulse
	p.mu.Lock()
	p.samples, p.stoppingSince, p.replayedAt = nil, time.Time{}, time.Now()
	p.mu.Unlock()
	t := time.NewTicker(min(cmp.Or(e.cfg.Replaced.StillAfter, workerStuckAfter)/4, restoreStalledAfter/4))
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			p.mu.Lock()
			p.stoppingSince = time.Now()
			p.mu.Unlock()
			return nil
		case <-t.C:
			e.sample(ctx)
		}
	}
}

// sample records which workers have made progress. A worker does not count as stuck while the brokers are unreachable.
func (e *Engine) sample(ctx context.Context) {
	e.mu.Lock()
	workers := e.workers
	e.mu.Unlock()
	p, now := &e.pulse, time.Now()
	p.mu.Lock()
	if n := e.restoring.Records.Load(); n != p.replayed || e.restoring.Remaining.Load() == 0 {
		p.replayed, p.replayedAt = n, now
	}
	var blocked []int
	for i, w := range workers {
		if i == len(p.samples) {
			p.samples = append(p.samples, loopSample{})
		}
		if s := w.Turn(); p.samples[i].state != s {
			p.samples[i] = loopSample{state: s, at: now}
		} else {
			blocked = append(blocked, i)
		}
	}
	p.mu.Unlock()
	if len(blocked) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	brokersDown := e.client.Ping(ctx) != nil
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, i := range blocked {
		switch t := &p.samples[i]; {
		case brokersDown:
			t.at = now
		case !t.warned && now.Sub(t.at) > cmp.Or(e.cfg.Replaced.StillAfter/2, workerWarnAfter):
			t.warned = true
			e.cfg.Log.Warn("worker is making no progress; a user function may be blocked, or a partition may not be accepting writes", "worker", workerName(e.cfg.Instance, i), "since", utc(t.at))
		}
	}
}

// recordExit records the result of Run.
func (e *Engine) recordExit(runCtx context.Context, err error) {
	e.phase.Store(phaseStopped)
	e.pulse.mu.Lock()
	defer e.pulse.mu.Unlock()
	e.pulse.samples, e.pulse.stoppingSince = nil, time.Time{}
	if err != nil && runCtx.Err() == nil {
		e.pulse.runErr = err
	}
}

// Healthy returns an error if the process needs a restart: the disk has failed, an error has stopped the app, shutdown
// hangs, or a worker is stuck. Unreachable brokers and a requested shutdown are not failures.
func (e *Engine) Healthy() error {
	if why := e.broken.Load(); why != nil {
		return why
	}
	p, now := &e.pulse, time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	switch after := cmp.Or(e.cfg.Replaced.StillAfter, shutdownStuckAfter); {
	case p.runErr != nil:
		return fmt.Errorf("the app has stopped: %w", p.runErr)
	case !p.stoppingSince.IsZero() && now.Sub(p.stoppingSince) > after:
		return fmt.Errorf("the app has been shutting down since %s; a user function may be blocked", utc(p.stoppingSince))
	case !p.stoppingSince.IsZero():
		return nil
	}
	for i, t := range p.samples {
		if now.Sub(t.at) > cmp.Or(e.cfg.Replaced.StillAfter, workerStuckAfter) {
			return fmt.Errorf("worker %s has made no progress since %s; a user function may be blocked; restarting the process "+
				"resumes from the last commit", workerName(e.cfg.Instance, i), utc(t.at))
		}
	}
	return nil
}

// notReady returns an error that describes what a worker is waiting for, including the progress of a restore.
func (e *Engine) notReady(s worker.State) error {
	left := e.restoring.Remaining.Load()
	if s.Stuck || left <= 0 {
		return errors.New("the app is waiting for " + s.Waits)
	}
	text := fmt.Sprintf("the app is waiting for %s: %d changelog records remaining", s.Waits, left)
	e.pulse.mu.Lock()
	defer e.pulse.mu.Unlock()
	if read := e.pulse.replayedAt; time.Since(read) > cmp.Or(e.cfg.Replaced.StillAfter, restoreStalledAfter) {
		text += fmt.Sprintf("; no progress since %s, possibly because of an open transaction in the changelog: see streamrun txn list", utc(read))
	}
	return errors.New(text)
}

func utc(t time.Time) string { return t.UTC().Format(time.RFC3339) }

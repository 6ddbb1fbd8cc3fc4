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
	// stillAfter is how long a worker may be busy with one thing before it is taken for stuck, unless a test says otherwise.
	// Users' functions may take long, and to start again does them again: so it is far longer than any should need.
	stillAfter = 30 * time.Minute
	// busyAfter is how long it may be so until that is said, unless a test says otherwise.
	busyAfter = time.Minute
	// endsWithin is what an app may take to end after an error. Workers give up on brokers that do not answer long before.
	endsWithin = 2 * time.Minute
	// stallsAfter is for how long a restore may read nothing until that is said.
	stallsAfter = 10 * time.Second
)

// A pulse shows whether the engine goes on by itself.
type pulse struct {
	mu       sync.Mutex
	turns    []turn // by worker
	ending   time.Time
	replayed int64     // records of changelogs, in all
	read     time.Time // when that changed
	ended    error     // what Run has returned, unless it was asked to end
}

// A turn is when a worker was seen to come round.
type turn struct {
	state *worker.State
	at    time.Time
	told  bool // that it lasts long
}

// beat looks at the workers until ctx ends.
func (e *Engine) beat(ctx context.Context) error {
	p := &e.pulse
	p.mu.Lock()
	p.turns, p.ending, p.read = nil, time.Time{}, time.Now()
	p.mu.Unlock()
	t := time.NewTicker(min(cmp.Or(e.cfg.Replaced.StillAfter, stillAfter)/4, stallsAfter/4))
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			p.mu.Lock()
			p.ending = time.Now()
			p.mu.Unlock()
			return nil
		case <-t.C:
			e.look(ctx)
		}
	}
}

// look notes which workers have come round. Those that wait for brokers that are away are not stuck.
func (e *Engine) look(ctx context.Context) {
	e.mu.Lock()
	workers := e.workers
	e.mu.Unlock()
	p, now := &e.pulse, time.Now()
	p.mu.Lock()
	if n := e.restoring.Records.Load(); n != p.replayed || e.restoring.Remaining.Load() == 0 {
		p.replayed, p.read = n, now
	}
	var same []int
	for i, w := range workers {
		if i == len(p.turns) {
			p.turns = append(p.turns, turn{})
		}
		if s := w.Turn(); p.turns[i].state != s {
			p.turns[i] = turn{state: s, at: now}
		} else {
			same = append(same, i)
		}
	}
	p.mu.Unlock()
	if len(same) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	away := e.client.Ping(ctx) != nil
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, i := range same {
		switch t := &p.turns[i]; {
		case away:
			t.at = now
		case !t.told && now.Sub(t.at) > cmp.Or(e.cfg.Replaced.StillAfter/2, busyAfter):
			t.told = true
			e.cfg.Log.Warn("a worker is busy with one thing: a function of the topology may not return, or a partition does not take what is "+
				"written to it", "worker", workerName(e.cfg.Instance, i), "since", utc(t.at))
		}
	}
}

// over notes how Run has ended.
func (e *Engine) over(asked context.Context, err error) {
	e.phase.Store(stopped)
	e.pulse.mu.Lock()
	defer e.pulse.mu.Unlock()
	e.pulse.turns, e.pulse.ending = nil, time.Time{}
	if err != nil && asked.Err() == nil {
		e.pulse.ended = err
	}
}

// Healthy returns nil while the engine can go on by itself, also if it waits for brokers, or has ended as it was asked to.
// Otherwise only another process can: the disk has failed, an error has ended the app, it does not come to its end, or a
// worker does not come round.
func (e *Engine) Healthy() error {
	if why := e.broken.Load(); why != nil {
		return why
	}
	p, now := &e.pulse, time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	switch after := cmp.Or(e.cfg.Replaced.StillAfter, endsWithin); {
	case p.ended != nil:
		return fmt.Errorf("the app has stopped: %w", p.ended)
	case !p.ending.IsZero() && now.Sub(p.ending) > after:
		return fmt.Errorf("the app is to end since %s, and does not come to its end: a function of the topology may not return", utc(p.ending))
	case !p.ending.IsZero():
		return nil
	}
	for i, t := range p.turns {
		if now.Sub(t.at) > cmp.Or(e.cfg.Replaced.StillAfter, stillAfter) {
			return fmt.Errorf("worker %s is busy with one thing since %s: a function of the topology may not return; what it has done since "+
				"the last commit is done again when the process is started again", workerName(e.cfg.Instance, i), utc(t.at))
		}
	}
	return nil
}

// waitsFor says what a worker waits for, and tells a restore that goes on from one that does not.
func (e *Engine) waitsFor(s worker.State) error {
	left := e.restoring.Remaining.Load()
	if s.Stuck || left <= 0 {
		return errors.New("the app waits for " + s.Waits)
	}
	text := fmt.Sprintf("the app waits for %s: %d records of changelogs are left to read", s.Waits, left)
	e.pulse.mu.Lock()
	defer e.pulse.mu.Unlock()
	if read := e.pulse.read; time.Since(read) > cmp.Or(e.cfg.Replaced.StillAfter, stallsAfter) {
		text += fmt.Sprintf("; none could be read since %s, perhaps for a transaction that is open there: see streamrun txn list", utc(read))
	}
	return errors.New(text)
}

func utc(t time.Time) string { return t.UTC().Format(time.RFC3339) }

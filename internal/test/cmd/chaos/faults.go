package main

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/kit/childapp"
	"github.com/weirstream/weir/internal/test/kit/wait"
)

// A fault is a kind of failure that the harness can inject.
type fault struct {
	name   string
	weight int // relative frequency
	// can reports whether the fault is applicable now. do injects it, restarts processes as needed and fills in the
	// report line. The next fault may start before the group is stable again.
	can func(g *harness) bool
	do  func(g *harness, ctx context.Context, l *faultLine) error
}

func always(*harness) bool { return true }

// clustered restricts a fault to multi-broker runs, because it needs replication or is slow.
func clustered(g *harness) bool { return g.nodes > 1 }

var faults = []fault{
	{"kill", 11, always, (*harness).killAndRestart},
	{"kill, state deleted", 2, always, (*harness).killAndWipe},
	{"kill after checkpoint", 1, (*harness).isLong, (*harness).killAfterCheckpoint},
	{"kill in restore", 3, always, (*harness).killInRestore},
	{"kill in rebalance", 4, always, (*harness).killInRebalance},
	{"kill at work", 4, func(g *harness) bool { return g.app.KillAtWork != nil }, (*harness).killAtWork},
	{"kill after output", 2, always, (*harness).killAfterOutput},
	{"start", 5, func(g *harness) bool { return len(g.idle()) > 0 }, (*harness).grow},
	{"stop", 4, func(g *harness) bool { return len(g.living()) > 1 }, (*harness).shrink},
	{"pause", 3, always, (*harness).pauseInstance},
	{"broker kill", 2, always, (*harness).killBroker},
	{"broker pause", 2, always, (*harness).pauseBroker},
	{"disk full", 1, always, (*harness).fillDisk},
	{"state damaged", 1, always, (*harness).corruptState},
	{"broker stop", 2, clustered, (*harness).stopBroker},
	{"instance cut off", 2, clustered, (*harness).cutInstance},
	{"broker cut off", 2, clustered, (*harness).cutBroker},
	{"leaders move", 2, clustered, (*harness).moveLeaders},
	{"1 to 4 to 2", 1, clustered, (*harness).rescale},
}

// killAndRestart kills an instance at a random time and restarts it, either immediately or after the session timeout.
func (g *harness) killAndRestart(ctx context.Context, l *faultLine) error {
	s := g.pick(g.living())
	l.Instance = s.Process.Name
	if err := sleep.For(ctx, g.between(200*time.Millisecond, 2*time.Second)); err != nil {
		return err
	}
	k := g.kill(ctx, s, l)
	g.recordKilledState(s, &k)
	down := g.between(0, 500*time.Millisecond)
	if g.rng.IntN(8) == 0 {
		down = sessionTimeout + g.between(0, 3*time.Second)
	}
	if err := sleep.For(ctx, down); err != nil {
		return err
	}
	l.DownMs = time.Since(k.at).Milliseconds()
	if err := g.start(s); err != nil || down > sessionTimeout {
		return err
	}
	return g.awaitRestart(ctx, s, k, l)
}

// killAfterCheckpoint leaves the tasks alone until their local state must be recent. Other faults follow each other too fast for that.
func (g *harness) killAfterCheckpoint(ctx context.Context, l *faultLine) error {
	if _, err := g.steady(ctx); err != nil {
		return err
	}
	if err := sleep.For(ctx, g.age+slack); err != nil {
		return err
	}
	return g.killAndRestart(ctx, l)
}

// killAndWipe kills an instance, deletes its state directory and restarts it.
func (g *harness) killAndWipe(ctx context.Context, l *faultLine) error {
	s := g.pick(g.living())
	l.Instance, l.Wiped = s.Process.Name, true
	if err := sleep.For(ctx, g.between(200*time.Millisecond, time.Second)); err != nil {
		return err
	}
	k := g.kill(ctx, s, l)
	k.wiped = true
	l.DownMs = time.Since(k.at).Milliseconds()
	if err := errors.Join(s.Wipe(), g.start(s)); err != nil {
		return err
	}
	return g.awaitRestart(ctx, s, k, l)
}

// killInRestore kills an instance, deletes its state, and kills it again during the restore.
func (g *harness) killInRestore(ctx context.Context, l *faultLine) error {
	s := g.pick(g.living())
	l.Instance, l.Wiped = s.Process.Name, true
	k := g.kill(ctx, s, l)
	k.wiped = true
	if err := errors.Join(s.Wipe(), g.start(s)); err != nil {
		return err
	}
	wait.Closely(ctx, 20*time.Second, func() bool { return s.Now().Remaining > 0 || s.Now().Ready && len(s.RunningTasks()) > 0 })
	if g.rng.IntN(2) == 0 { // not always: a small restore would finish during the delay
		if err := sleep.For(ctx, g.between(0, 300*time.Millisecond)); err != nil {
			return err
		}
	}
	again := g.kill(ctx, s, l)
	l.DownMs = time.Since(again.at).Milliseconds()
	if err := g.start(s); err != nil {
		return err
	}
	return g.awaitRestart(ctx, s, k, l)
}

// killAtWork makes an instance kill itself at the point chosen by Job.KillAtWork, four times in a row.
func (g *harness) killAtWork(ctx context.Context, l *faultLine) error {
	s := g.pick(g.living())
	l.Instance = s.Process.Name
	for i := 0; i < 4 && s.Alive(); i++ {
		if err := g.killBySignal(ctx, s, atWorkSignal, l, &l.AtWork); err != nil {
			return err
		}
	}
	return nil
}

// killAfterOutput makes an instance kill itself between writing an output record and committing it.
func (g *harness) killAfterOutput(ctx context.Context, l *faultLine) error {
	s := g.pick(g.living())
	l.Instance = s.Process.Name
	return g.killBySignal(ctx, s, afterOutputSignal, l, &l.AfterOutput)
}

// killBySignal asks an instance to kill itself, and restarts it. It increments hits if the instance reached the point in time.
func (g *harness) killBySignal(ctx context.Context, s *childapp.Instance, signal os.Signal, l *faultLine, hits *int) error {
	p := s.Process
	wait.Closely(ctx, steadyLimit, func() bool { return p.Now().Ready && len(p.RunningTasks()) > 0 || !p.Alive() })
	if !p.Alive() {
		return errors.Join(ctx.Err(), g.revive())
	}
	p.Expect()
	if err := p.Signal(signal); err != nil {
		return err
	}
	if p.ExitsWithin(ctx, 10*time.Second) {
		*hits++
	}
	k := g.kill(ctx, s, l)
	g.recordKilledState(s, &k)
	l.DownMs = time.Since(k.at).Milliseconds()
	if err := g.start(s); err != nil {
		return err
	}
	return g.awaitRestart(ctx, s, k, l)
}

// killInRebalance makes the group rebalance and kills one of its members meanwhile.
func (g *harness) killInRebalance(ctx context.Context, l *faultLine) error {
	var leaving *childapp.Instance
	if idle := g.idle(); len(idle) > 0 && (len(g.living()) == 1 || g.rng.IntN(2) == 0) {
		if err := g.start(g.pick(idle)); err != nil {
			return err
		}
	} else if len(g.living()) > 1 {
		leaving = g.pick(g.living())
		leaving.Expect()
		if err := leaving.Signal(os.Interrupt); err != nil {
			return err
		}
	}
	hit := wait.Closely(ctx, 15*time.Second, func() bool { return g.monitor.rebalancing(ctx) })
	living := g.living()
	if len(living) == 0 {
		return g.start(g.instances[0])
	}
	s := g.pick(living)
	l.Instance = s.Process.Name
	k := g.kill(ctx, s, l)
	if hit {
		l.InRebalance++
	}
	if leaving != nil && leaving != s {
		if _, err := leaving.Process.Stop(ctx, stopLimit); err != nil {
			g.report.violation("%v", err)
		}
	}
	if err := sleep.For(ctx, g.between(0, time.Second)); err != nil {
		return err
	}
	l.DownMs = time.Since(k.at).Milliseconds()
	return g.start(s)
}

// grow starts another instance.
func (g *harness) grow(_ context.Context, l *faultLine) error {
	s := g.pick(g.idle())
	if err := g.start(s); err != nil {
		return err
	}
	l.Instance = s.Process.Name
	return nil
}

// shrink stops an instance gracefully, while data flows.
func (g *harness) shrink(ctx context.Context, l *faultLine) error {
	s := g.pick(g.living())
	l.Instance = s.Process.Name
	took, err := s.Process.Stop(ctx, stopLimit)
	if l.TookMs = took.Milliseconds(); err != nil {
		g.report.violation("%v", err)
	}
	return ctx.Err()
}

// rescale scales the application to one instance, then to four, then to two.
func (g *harness) rescale(ctx context.Context, l *faultLine) error {
	for _, n := range []int{1, 4, 2} {
		for len(g.living()) != n {
			do := g.grow
			if len(g.living()) > n {
				do = g.shrink
			}
			if err := do(ctx, l); err != nil {
				return err
			}
		}
		if _, err := g.steady(ctx); err != nil {
			return err
		}
	}
	return nil
}

// pauseInstance suspends an instance for longer than the session timeout.
func (g *harness) pauseInstance(ctx context.Context, l *faultLine) error {
	s := g.pick(g.living())
	l.Instance = s.Process.Name
	if err := s.Pause(); err != nil {
		return err
	}
	frozen := time.Now()
	err := sleep.For(ctx, sessionTimeout+g.between(time.Second, 5*time.Second))
	l.DownMs = time.Since(frozen).Milliseconds()
	return errors.Join(err, s.Resume())
}

package main

import (
	"context"
	"errors"
	"os"
	"syscall"
	"time"

	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/chaos/process"
)

// A fault is one kind of thing that goes wrong.
type fault struct {
	name   string
	weight int // how often it comes, beside the others
	// can says whether it can be done now; do does it, restores what is needed to go on, and fills in the line. Faults
	// that leave the group unsettled may be followed by the next at once.
	can func(g *rig) bool
	do  func(g *rig, ctx context.Context, l *faultLine) error
}

func always(*rig) bool { return true }

// clustered is for what only a cluster survives, or what takes long.
func clustered(g *rig) bool { return g.nodes > 1 }

// faults are all kinds.
var faults = []fault{
	{"kill", 11, always, (*rig).killAndRestart},
	{"kill, state deleted", 2, always, (*rig).killAndWipe},
	{"kill in restore", 3, always, (*rig).killInRestore},
	{"kill in rebalance", 4, always, (*rig).killInRebalance},
	{"kill at work", 4, func(g *rig) bool { return g.app.KillAtWork != nil }, (*rig).killAtWork},
	{"start", 5, func(g *rig) bool { return len(g.idle()) > 0 }, (*rig).grow},
	{"stop", 4, func(g *rig) bool { return len(g.living()) > 1 }, (*rig).shrink},
	{"pause", 3, always, (*rig).pauseInstance},
	{"broker kill", 2, always, (*rig).killBroker},
	{"broker pause", 2, always, (*rig).pauseBroker},
	{"disk full", 1, always, (*rig).fillDisk},
	{"state damaged", 1, always, (*rig).damageState},
	{"broker stop", 2, clustered, (*rig).stopBroker},
	{"instance cut off", 2, clustered, (*rig).cutInstance},
	{"broker cut off", 2, clustered, (*rig).cutBroker},
	{"leaders move", 2, clustered, (*rig).moveLeaders},
	{"1 to 4 to 2", 1, clustered, (*rig).rescale},
}

// killAndRestart kills an instance at a random moment and starts it again: at once, or so late that others have its tasks.
func (g *rig) killAndRestart(ctx context.Context, l *faultLine) error {
	s := g.pick(g.living())
	l.Instance = s.Process.Name
	if err := sleep.For(ctx, g.between(200*time.Millisecond, 2*time.Second)); err != nil {
		return err
	}
	k := g.kill(ctx, s, l)
	g.look(s, &k)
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
	return g.comeBack(ctx, s, k, l)
}

// killAndWipe does so with the state directory deleted.
func (g *rig) killAndWipe(ctx context.Context, l *faultLine) error {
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
	return g.comeBack(ctx, s, k, l)
}

// killInRestore takes an instance's state away and kills it again while it restores.
func (g *rig) killInRestore(ctx context.Context, l *faultLine) error {
	s := g.pick(g.living())
	l.Instance, l.Wiped = s.Process.Name, true
	k := g.kill(ctx, s, l)
	k.wiped = true
	if err := errors.Join(s.Wipe(), g.start(s)); err != nil {
		return err
	}
	process.Await(ctx, 20*time.Second, func() bool { return s.Now().Remaining > 0 || s.Now().Ready && len(s.Running()) > 0 })
	if g.rng.IntN(2) == 0 { // small states are restored at once
		if err := sleep.For(ctx, g.between(0, 300*time.Millisecond)); err != nil {
			return err
		}
	}
	again := g.kill(ctx, s, l)
	l.DownMs = time.Since(again.at).Milliseconds()
	if err := g.start(s); err != nil {
		return err
	}
	return g.comeBack(ctx, s, k, l)
}

// killAtWork has an instance end itself, by SIGKILL, in the very middle of what its job says must be hit, and again as soon
// as it is back.
func (g *rig) killAtWork(ctx context.Context, l *faultLine) error {
	s := g.pick(g.living())
	l.Instance = s.Process.Name
	for range 4 {
		p := s.Process
		process.Await(ctx, steadyLimit, func() bool { return p.Now().Ready && len(p.Running()) > 0 || !p.Alive() })
		if !p.Alive() {
			return errors.Join(ctx.Err(), g.revive())
		}
		p.Expect()
		if err := p.Signal(syscall.SIGUSR1); err != nil {
			return err
		}
		if process.Await(ctx, 10*time.Second, func() bool { return !p.Alive() }) {
			l.AtWork++
		}
		k := g.kill(ctx, s, l)
		g.look(s, &k)
		l.DownMs = time.Since(k.at).Milliseconds()
		if err := g.start(s); err != nil {
			return err
		}
		if err := g.comeBack(ctx, s, k, l); err != nil {
			return err
		}
	}
	return nil
}

// killInRebalance makes the group rebalance and kills one of its members meanwhile.
func (g *rig) killInRebalance(ctx context.Context, l *faultLine) error {
	var leaving *process.Instance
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
	hit := process.Await(ctx, 15*time.Second, func() bool { return g.view.rebalancing(ctx) })
	living := g.living()
	if len(living) == 0 {
		return g.start(g.slots[0])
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
func (g *rig) grow(_ context.Context, l *faultLine) error {
	s := g.pick(g.idle())
	if err := g.start(s); err != nil {
		return err
	}
	l.Instance = s.Process.Name
	return nil
}

// shrink stops an instance gracefully, while data flows.
func (g *rig) shrink(ctx context.Context, l *faultLine) error {
	s := g.pick(g.living())
	l.Instance = s.Process.Name
	took, err := s.Process.Stop(ctx, stopLimit)
	if l.TookMs = took.Milliseconds(); err != nil {
		g.report.violation("%v", err)
	}
	return ctx.Err()
}

// rescale goes from whatever there is to one instance, from there to four, and on to two.
func (g *rig) rescale(ctx context.Context, l *faultLine) error {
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

// pauseInstance stops an instance's process for longer than its session lives.
func (g *rig) pauseInstance(ctx context.Context, l *faultLine) error {
	s := g.pick(g.living())
	l.Instance = s.Process.Name
	if err := s.Freeze(); err != nil {
		return err
	}
	frozen := time.Now()
	err := sleep.For(ctx, sessionTimeout+g.between(time.Second, 5*time.Second))
	l.DownMs = time.Since(frozen).Milliseconds()
	return errors.Join(err, s.Thaw())
}

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/chaos/process"
)

// An event is what happens to the instances.
type event struct {
	name string
	do   func(g *rig, ctx context.Context) error
}

// events are all, in their order: whoever is killed for good leaves tasks to instances that do not have their state, and so does
// the start of a new one.
var events = []event{
	{"nothing", func(*rig, context.Context) error { return nil }},
	{"SIGTERM and restart, one after the other", (*rig).roll},
	{"kill -9, restarted at once", (*rig).crash},
	{"kill -9 for good", (*rig).lose},
	{"new instance", (*rig).grow},
}

// stopLimit is how long an instance may take to stop.
const stopLimit = time.Minute

// roll is what a rolling release does.
func (g *rig) roll(ctx context.Context) error {
	for _, s := range g.slots.Living() {
		if _, err := s.Stop(ctx, stopLimit); err != nil {
			return err
		}
		if err := errors.Join(g.start(s), g.settle(ctx)); err != nil {
			return err
		}
	}
	return nil
}

func (g *rig) crash(context.Context) error {
	s := g.slots[0]
	s.Kill()
	return g.start(s)
}

func (g *rig) lose(context.Context) error {
	g.slots[instances-1].Kill()
	return nil
}

// moveLimit is how long a new instance may be without a task: its state may be fetched first.
const moveLimit = 10 * time.Minute

// grow starts one more instance, and waits until tasks move there.
func (g *rig) grow(ctx context.Context) error {
	s := g.slots[instances]
	if err := g.start(s); err != nil {
		return err
	}
	if !process.Await(ctx, moveLimit, func() bool { return len(s.Running()) > 0 }) {
		return fmt.Errorf("no task has moved to the new instance within %v", moveLimit)
	}
	return nil
}

// measure lets an event happen while data flows, and reports what that did to the results.
func (g *rig) measure(ctx context.Context, e event) error {
	flow, stop := context.WithCancel(ctx)
	defer stop()
	var group errgroup.Group
	group.Go(func() error { return g.input.Pace(flow, g.rate, func() int64 { return 0 }) })
	if err := g.copied(ctx); err != nil {
		return err
	}
	resumed := time.Now()
	if !process.Await(ctx, settleLimit, func() bool { return g.watch.flows(g.tasks, resumed) }) {
		return fmt.Errorf("not every task has had a result within %v", settleLimit)
	}
	from, before, commits := time.Now(), g.again, g.commits()
	if err := sleep.For(ctx, g.quiet); err != nil {
		return err
	}
	began := time.Now()
	if err := errors.Join(e.do(g, ctx), g.settle(ctx)); err != nil {
		return err
	}
	whole := time.Since(began)
	if err := sleep.For(ctx, g.quiet); err != nil {
		return err
	}
	ended := time.Now()
	r := result{Event: e.name, Standbys: g.standbys, StateBytes: g.state, Rate: g.rate, AllRanMs: whole.Milliseconds(),
		BeforeMs: last(milliseconds(g.watch.pauses(g.tasks, from, began))), PausesMs: milliseconds(g.watch.pauses(g.tasks, began, ended))}
	r.CommitMs = quantiles(since(g.commits(), commits))
	r.ResultMs = percentiles(g.watch.agesWithin(from, ended))
	g.watch.forget(ended)
	stop()
	if err := errors.Join(group.Wait(), g.drain(ctx)); err != nil {
		return err
	}
	r.Again = g.again - before
	g.report.add(r)
	return nil
}

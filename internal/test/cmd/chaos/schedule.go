package main

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"
)

// A quota is the minimum count of an event in a 300 s run. It is scaled down for shorter runs, rounding up.
type quota struct {
	name  string
	full  int
	fault string // the fault that produces the event
	got   int
}

// quotas returns the required and actual counts. Multi-broker runs require a third, because broker faults take most of
// the time.
func (a *app) quotas(t tally, nodes int) []quota {
	all := []quota{
		{"kills", 30, "kill", t.Kills},
		{"aborts", 20, "kill", t.Aborts},
		{"kills_at_work", a.KillsAtWork, "kill at work", t.AtWork},
		{"kills_after_output", 3, "kill after output", t.AfterOutput},
		{"restores", 5, "kill in restore", t.Restores},
		{"rebalances", 3, "kill in rebalance", t.Rebalances},
	}
	for i := range all {
		if nodes > 1 {
			all[i].full = (all[i].full + 2) / 3
		}
	}
	return all
}

const fullSeconds = 300

func (q quota) needed(seconds float64) int {
	return int(math.Ceil(float64(q.full) * min(1, seconds/fullSeconds)))
}

// overtime returns the extra seconds allowed for meeting the quotas. On a loaded machine, one fault can take a minute.
func overtime(seconds float64) float64 { return max(seconds, 300) }

// script injects faults until the time is over, every quota is met and, in a long run, every kind has happened; or overtime is over.
func (g *harness) script(ctx context.Context) error {
	began, upgradePending := time.Now(), g.upgrade
	for n := 1; ; n++ {
		if len(g.living()) == 0 {
			if err := g.start(g.instances[0]); err != nil {
				return err
			}
		}
		elapsed := time.Since(began).Seconds()
		if upgradePending && elapsed >= g.seconds/2 {
			if err := g.setTransactionVersion(ctx, 2); err != nil {
				return err
			}
			upgradePending = false
		}
		behind := g.behind(elapsed)
		if elapsed >= g.seconds && behind == "" && g.rare(g.seen) == nil || elapsed >= g.seconds+overtime(g.seconds) {
			return nil
		}
		f := g.next(behind, elapsed)
		l := faultLine{N: n, At: round(elapsed), Fault: f.name, Live: len(g.living())}
		if err := f.do(g, ctx, &l); err != nil {
			return err
		}
		g.done[f.name], g.seen[f.name] = true, true
		// One time in five, inject the next fault without waiting for recovery.
		if g.rng.IntN(5) > 0 {
			took, err := g.steady(ctx)
			if err != nil {
				return err
			}
			l.Steady = round(took.Seconds())
			g.ledger.note(time.Now(), brokerFaultEnded, "", "")
		} else if err := g.revive(); err != nil {
			return err
		}
		g.report.fault(l)
	}
}

// behind returns the fault that is furthest behind its quota, or "" if all are on schedule.
func (g *harness) behind(elapsed float64) string {
	if g.isLong() && elapsed > g.seconds/2 && len(g.lags) == 0 {
		return "kill after checkpoint"
	}
	worst, name := 1.0, ""
	for _, q := range slices.Backward(g.app.quotas(g.report.tally(), g.nodes)) {
		// Aim for 110% of the quota at 90% of the run.
		due := 1.1 * float64(q.needed(g.seconds)) * min(1, elapsed/(0.9*g.seconds))
		if due > 0 && float64(q.got)/due < worst {
			worst, name = float64(q.got)/due, q.fault
		}
	}
	return name
}

// isLong reports whether the second half of the run forces every kind of fault that has not occurred yet.
func (o options) isLong() bool { return o.seconds >= 60 }

// rare returns a fault that can be done now and is not among those that have happened; nil in a short run.
func (g *harness) rare(happened map[string]bool) *fault {
	for i, f := range faults {
		if g.isLong() && !happened[f.name] && f.can(g) {
			return &faults[i]
		}
	}
	return nil
}

// next picks a weighted random fault. Half of the time it prefers the fault that is behind its quota.
func (g *harness) next(behind string, elapsed float64) fault {
	late := elapsed >= g.seconds
	if elapsed > g.seconds/2 && (behind == "" || g.rng.IntN(2) == 0) {
		if f := cmp.Or(g.rare(g.seen), g.rare(g.done)); f != nil {
			return *f
		}
	}
	if behind != "" && (late || g.rng.IntN(2) == 0) {
		for _, f := range faults {
			if f.name == behind && f.can(g) {
				return f
			}
		}
	}
	total := 0
	for _, f := range faults {
		if f.can(g) {
			total += f.weight
		}
	}
	at := g.rng.IntN(total)
	for _, f := range faults {
		if !f.can(g) {
			continue
		}
		if at -= f.weight; at < 0 {
			return f
		}
	}
	return faults[0]
}

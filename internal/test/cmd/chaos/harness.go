package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/test/kit/childapp"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/wait"
)

// A harness controls the brokers and instances of a run. Only the goroutine that injects faults uses it.
type harness struct {
	options
	app       *app
	kafka     *kafkatest.Cluster
	monitor   *monitor
	ledger    *ledger
	report    *reporter
	rng       *rand.Rand
	dir       string
	instances childapp.Instances
	done      map[string]bool     // kinds of faults injected in this job
	audits    []clone             // state copies of killed instances, audited after the run
	lags      []lag               // of killed instances, likewise
	damaged   map[string][]string // paths of corrupted sstables, by instance
}

// Timeouts. The session timeout is short so that more faults fit into a run.
const (
	sessionTimeout = 6 * time.Second // the least that brokers allow
	stopLimit      = 60 * time.Second
	steadyLimit    = 90 * time.Second
)

// instances returns the maximum number of instances. The rescale fault of multi-broker runs needs four.
func instances(nodes int) int {
	if nodes > 1 {
		return 4
	}
	return 3
}

func newHarness(o options, a *app, kafka *kafkatest.Cluster, v *monitor, r *reporter, dir string) *harness {
	return &harness{options: o, app: a, kafka: kafka, monitor: v, ledger: &ledger{}, report: r,
		rng: rand.New(rand.NewPCG(o.seed, 2)), dir: dir,
		instances: childapp.NewInstances(instances(o.nodes), dir), done: map[string]bool{}, damaged: map[string][]string{}}
}

// living and idle return the instances with and without a process.
func (g *harness) living() childapp.Instances { return g.instances.Living() }
func (g *harness) idle() childapp.Instances   { return g.instances.Idle() }

func (g *harness) pick(from childapp.Instances) *childapp.Instance {
	return from[g.rng.IntN(len(from))]
}

// between returns a random duration in [lo, hi).
func (g *harness) between(lo, hi time.Duration) time.Duration {
	return lo + time.Duration(g.rng.Int64N(int64(hi-lo)))
}

// start starts an instance's next process.
func (g *harness) start(s *childapp.Instance) error { return g.launch(s, false) }

// launch starts an instance. If once is set, the process exits at the end of the input.
func (g *harness) launch(s *childapp.Instance, once bool) error {
	commits := []time.Duration{500 * time.Millisecond, time.Second, 2 * time.Second}
	n := workers
	if once { // a worker that joins as the run ends would revoke tasks, whose last rows are left for their next owner to replay
		n = 1
	}
	return s.Start(g.dir, childapp.Config{
		Job: g.app.Name, Brokers: strings.Join(g.kafka.Addrs(), ","), Client: g.client(s), Workers: n, Standbys: g.standbys, Once: once,
		Commit: cmp.Or(g.interval, commits[g.rng.IntN(len(commits))]), Age: g.age, Session: sessionTimeout, Transaction: g.transaction,
		Seed: g.rng.Uint64(),
	}, g.ledger.note)
}

// revive reports a violation for each instance that exited unexpectedly, and restarts it.
func (g *harness) revive() error {
	for _, s := range g.instances {
		if s.Process == nil || s.Alive() {
			continue
		}
		if why := s.Unexpected(); why != "" {
			g.report.violation("%s", why)
			s.Expect()
			if err := g.start(s); err != nil {
				return err
			}
		}
	}
	return nil
}

// steady waits until all tasks run in the living instances, and returns how long that took.
func (g *harness) steady(ctx context.Context) (time.Duration, error) {
	began := time.Now()
	ok := wait.Closely(ctx, steadyLimit, g.settled)
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	if !ok {
		if err := g.stuck(); err != nil {
			return 0, err
		}
	}
	return time.Since(began), g.revive()
}

// stuck reports that some tasks did not start. It dumps the stacks of unready instances and restarts them.
func (g *harness) stuck() error {
	state := ""
	for _, s := range g.living() {
		state += fmt.Sprintf(" %s: ready %v, tasks %v;", s.Process.Name, s.Now().Ready, slices.Sorted(maps.Keys(s.RunningTasks())))
	}
	g.report.violation("not all tasks ran %v after a fault:%s (logs and stacks in %s)", steadyLimit, state, g.dir)
	for _, s := range g.living() {
		if s.Now().Ready {
			continue
		}
		s.Dump()
		if err := g.start(s); err != nil {
			return err
		}
	}
	return nil
}

// settled reports whether all tasks run.
func (g *harness) settled() bool { return g.instances.Settled(g.app.Tasks) }

// close ends all instances.
func (g *harness) close() {
	for _, s := range g.living() {
		s.Kill()
	}
}

// killed describes an instance at the moment when it was killed.
type killed struct {
	at    time.Time
	tasks map[string]bool
	wiped bool
	ends  kadm.ListedOffsets // last stable offsets of the changelogs; nil if unknown
	tail  *tail              // nil if it is not known
}

// kill kills an instance and records in l whether it interrupted a restore or a transaction.
func (g *harness) kill(ctx context.Context, s *childapp.Instance, l *faultLine) killed {
	k := killed{at: time.Now(), tasks: s.RunningTasks()}
	restoring := s.Now().Remaining > 0
	s.Kill()
	l.Kills++
	if restoring {
		l.InRestore++
	}
	open, ends := g.monitor.aftermath(ctx, s.Name)
	l.Open += min(open, 1)
	k.ends = ends
	return k
}

// recordKilledState inspects a killed instance's state before a restart changes it. It records nothing if the changelog
// offsets are unknown, for example during a broker outage, or if the harness itself has damaged the state.
func (g *harness) recordKilledState(s *childapp.Instance, k *killed) {
	if g.isDamaged(s) {
		return
	}
	t, c, err := g.inspect(s, *k)
	if err != nil {
		if !errors.Is(err, errNoState) {
			g.report.violation("cannot read the state of killed process %s: %v", s.Process.Name, err)
		}
		return
	}
	if t != nil {
		k.tail, g.lags = t, append(g.lags, t.lags...)
	}
	if c.ends != nil && len(g.audits) < maxAudits && g.rng.IntN(3) == 0 {
		g.audits = append(g.audits, c)
		return
	}
	_ = os.RemoveAll(c.dir)
}

// awaitRestart waits until the restarted instance runs as many tasks as before, and records statistics in l. If a
// rebalance leaves it with fewer tasks, nothing is recorded.
func (g *harness) awaitRestart(ctx context.Context, s *childapp.Instance, k killed, l *faultLine) error {
	p := s.Process
	isBack := func() bool {
		n, _ := p.Tasks()
		return n >= len(k.tasks) && p.Now().Ready
	}
	wait.Closely(ctx, steadyLimit, func() bool { return isBack() || !p.Alive() || g.settled() })
	if !isBack() || !p.Alive() || len(k.tasks) == 0 {
		return errors.Join(ctx.Err(), g.revive())
	}
	_, last := p.Tasks()
	b := &restartStats{TasksMs: max(last.Sub(p.Began).Milliseconds(), 0), Replayed: int64(p.Now().Replayed)}
	if t := k.tail; t != nil && !k.wiped {
		b.Recent, b.withState = t.recent, len(t.lags) > 0 && !t.hasNewTask
	}
	l.Back = b
	return nil
}

package faults

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/stream"
)

// Shutdown completes promptly in every state of the app.
//
//weir:race
func TestStopFromEveryState(t *testing.T) {
	t.Parallel()
	for name, reach := range map[string]func(t *testing.T, i *instance){
		"at once":               func(*testing.T, *instance) {},
		"waiting for brokers":   func(_ *testing.T, i *instance) { i.net.Break() },
		"restoring":             func(t *testing.T, i *instance) { kafkatest.Eventually(t, waitTimeout, i.assigned) },
		"running":               func(t *testing.T, i *instance) { kafkatest.Eventually(t, waitTimeout, i.ready) },
		"brokers gone":          func(t *testing.T, i *instance) { kafkatest.Eventually(t, waitTimeout, i.ready); i.net.Break() },
		"brokers do not answer": func(t *testing.T, i *instance) { kafkatest.Eventually(t, waitTimeout, i.ready); i.net.Hold() },
	} {
		t.Run(name, simulated(func(t *testing.T) {
			records := input(tier.Random(t), 600)
			c := kafkatest.Fake(t)
			addrs := c.ListenAddrs()
			cluster(t, addrs, records[:300])
			first := start(t, &instance{cfg: configOf(addrs)}, (*stream.App).Run)
			awaitCaughtUp(t, addrs)
			require.NoError(t, first.stop())
			fill(t, addrs, records[300:])
			release := func() {}
			if name == "restoring" {
				release = holdFetches(t, c, addrs, changelogs)
			}
			i := &instance{cfg: configOf(addrs), net: &network{}}
			start(t, i, (*stream.App).Run)
			reach(t, i)
			began := time.Now()
			require.NoError(t, i.stop())
			require.Less(t, time.Since(began), 25*time.Second)
			t.Logf("stopped in %v", time.Since(began))
			release()
			last := finish(t, configOf(addrs), i.fs)
			check(t, addrs, records, last.fs)
		}))
	}
}

// holdFetches fails all fetches of the given topics until release is called.
func holdFetches(t *testing.T, c *kfake.Cluster, addrs, topics []string) (release func()) {
	t.Helper()
	r, ctx := reader(t, addrs)
	ids := map[[16]byte]bool{}
	details, err := r.Admin().ListTopics(ctx, topics...)
	require.NoError(t, err)
	for _, d := range details {
		ids[d.ID] = true
	}
	var released atomic.Bool
	c.ControlKey(int16(kmsg.Fetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		for _, rt := range req.(*kmsg.FetchRequest).Topics {
			if ids[rt.TopicID] && !released.Load() {
				return nil, errors.New("injected fetch failure"), true
			}
		}
		return nil, nil, false
	})
	return func() { released.Store(true) }
}

// assigned returns nil once the group has given the instance tasks that it is
// restoring.
func (i *instance) assigned() error {
	err := i.ready()
	if err != nil && strings.Contains(err.Error(), "to be restored") {
		return nil
	}
	return fmt.Errorf("not restoring: %w", err)
}

// Shutdown must not repeat a commit whose outcome is unknown.
func TestStopWithUnknownCommitOutcome(t *testing.T) {
	t.Parallel()
	for _, e := range endTxnFaults {
		if e.duration == 0 {
			continue
		}
		t.Run(e.name, simulated(func(t *testing.T) {
			records := input(tier.Random(t), 600)
			c := kafkatest.Fake(t)
			cluster(t, c.ListenAddrs(), records)
			cfg := configOf(c.ListenAddrs())
			cfg.TransactionTimeout = 2 * time.Second
			hit := e.inject(t, c, 3)
			i := start(t, &instance{cfg: cfg}, (*stream.App).Run)
			kafkatest.Eventually(t, waitTimeout, func() error {
				if hit.Load() == 0 {
					return errors.New("the fault has not been injected yet")
				}
				return nil
			})
			require.NoError(t, i.stop())
			last := finish(t, cfg, i.fs)
			check(t, c.ListenAddrs(), records, last.fs)
		}))
	}
}

// A hanging call uses up the shutdown timeout. The worker must still end its transaction and leave the group, or other
// instances would wait for both timeouts.
//
//weir:race
func TestStopWhileCallHangs(t *testing.T) {
	simulate(t, func(t *testing.T) {
		addrs := kafkatest.Fake(t).ListenAddrs()
		for _, topic := range []string{"lines", "done"} {
			kafkatest.CreateTopic(t, addrs, topic, 1, nil)
		}
		for _, line := range []string{"returns", "hangs"} {
			kafkatest.Produce(t, addrs, &kgo.Record{Topic: "lines", Key: []byte(line), Value: []byte(line)})
		}
		cfg := configOf(addrs)
		cfg.SessionTimeout, cfg.TransactionTimeout = 45*time.Second, time.Minute
		hangs := make(chan struct{})
		i := start(t, &instance{cfg: cfg, top: func() *stream.Topology {
			top := stream.New("job")
			top.Stream(asText("lines")).MapAsync(2, func(ctx context.Context, line string) (string, error) {
				if line == "hangs" {
					close(hangs)
					<-ctx.Done()
				}
				return line, ctx.Err()
			}).To(asText("done"))
			return top
		}}, (*stream.App).Run)
		<-hangs
		require.NoError(t, i.stop())
		r, ctx := reader(t, addrs)
		groups, err := r.Admin().DescribeGroups(ctx, "job")
		require.NoError(t, err)
		require.Empty(t, groups["job"].Members)
		open, err := r.Admin().ListTransactions(ctx, nil, []string{"Ongoing"})
		require.NoError(t, err)
		require.Empty(t, open)
	})
}

// An instance stopped during a retry backoff keeps its static membership, as after any other stop.
// It may leave instead if it stops during a rebalance, or if the group is not described within a second.
func TestStopDuringRetryBackoff(t *testing.T) {
	simulate(t, func(t *testing.T) {
		for round := 1; len(membersAfterStopDuringBackoff(t)) < 2; round++ {
			require.Less(t, round, 10, "the stopped instance always left the group")
		}
	})
}

func membersAfterStopDuringBackoff(t *testing.T) (members []string) {
	addrs := kafkatest.Fake(t).ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "lines", 2, nil)
	kafkatest.CreateTopic(t, addrs, "done", 1, nil)
	failed := make(chan string, 10)
	launch := func(name string) *instance {
		cfg := configFor(addrs, name)
		cfg.SessionTimeout = 45 * time.Second
		return start(t, &instance{cfg: cfg, top: func() *stream.Topology {
			top := stream.New("job")
			top.Stream(asText("lines")).OnError(stream.Fail().Retry(1, time.Hour)).TryMap(func(line string) (string, error) {
				failed <- name
				return "", errors.New("service unavailable")
			}).To(asText("done"))
			return top
		}}, (*stream.App).Run)
	}
	instances := map[string]*instance{"one": launch("one"), "other": launch("other")}
	kafkatest.Eventually(t, waitTimeout, func() error { return errors.Join(instances["one"].ready(), instances["other"].ready()) })
	kafkatest.Produce(t, addrs, &kgo.Record{Topic: "lines", Key: []byte("k"), Value: []byte("v")})
	stopped := <-failed
	require.NoError(t, instances[stopped].stop())
	r, ctx := reader(t, addrs)
	groups, err := r.Admin().DescribeGroups(ctx, "job")
	require.NoError(t, err)
	for _, m := range groups["job"].Members {
		members = append(members, *m.InstanceID)
	}
	require.Subset(t, []string{"one.0", "other.0"}, members)
	return members
}

// A user function can stop its own app, and stopping is idempotent.
//
//weir:race
func TestStopFromWithin(t *testing.T) {
	t.Parallel()
	records := input(tier.Random(t), 600)
	addrs := kafkatest.Fake(t).ListenAddrs()
	cluster(t, addrs, records)
	var hits atomic.Int64
	i := &instance{cfg: configOf(addrs)}
	i.hook = func(p checkpoint.Point) error {
		if p == checkpoint.AfterProcess && hits.Add(1) == 3 {
			i.cancel()
			i.cancel()
		}
		return nil
	}
	require.NoError(t, start(t, i, (*stream.App).Run).wait())
	require.ErrorContains(t, i.app.Run(context.Background()), "can be run only once")
	last := finish(t, configOf(addrs), i.fs)
	check(t, addrs, records, last.fs)
}

// An app must not leak goroutines. The test runs in a child process to exclude the goroutines of other tests.
func TestNothingIsLeft(t *testing.T) {
	if os.Getenv("FAULTS_ALONE") == "" {
		t.Parallel()
		alone := exec.Command(os.Args[0], "-test.run=^TestNothingIsLeft$", "-test.timeout=1m")
		alone.Env = append(os.Environ(), "FAULTS_ALONE=1")
		out, err := alone.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return
	}
	for _, crash := range []bool{false, true} {
		records := input(tier.Random(t), 300)
		addrs := kafkatest.Fake(t).ListenAddrs()
		cluster(t, addrs, records)
		cfg := configOf(addrs)
		cfg.Workers = 3
		i := &instance{cfg: cfg}
		if crash {
			i.hook = func(p checkpoint.Point) error {
				if p == checkpoint.AfterEnd {
					return errors.New("injected crash")
				}
				return nil
			}
		}
		start(t, i, (*stream.App).RunUntilEnd)
		if err := i.wait(); !crash {
			require.NoError(t, err)
		}
		kafkatest.Eventually(t, 10*time.Second, func() error { return leakedGoroutines(crash) })
	}
}

// leakedGoroutines returns the stacks of remaining app goroutines. A simulated crash leaves the database open, so its
// goroutines are then ignored.
func leakedGoroutines(crash bool) error {
	var stacks strings.Builder
	if err := pprof.Lookup("goroutine").WriteTo(&stacks, 2); err != nil {
		return err
	}
	var errs []error
	for _, s := range strings.Split(stacks.String(), "\n\n") {
		ours := strings.Contains(s, "weirstream/weir/internal/runtime/worker") ||
			strings.Contains(s, "weirstream/weir/internal/runtime/engine") ||
			strings.Contains(s, "weirstream/weir/internal/runtime/queryservice") ||
			strings.Contains(s, "weirstream/weir/internal/storage/changelog") || !crash && strings.Contains(s, "cockroachdb/pebble/v2.") ||
			strings.Contains(s, "weirstream/weir/state") && !(crash && strings.Contains(s, "compaction.(*Scheduler)"))
		if ours {
			errs = append(errs, errors.New(s))
		}
	}
	return errors.Join(errs...)
}

// A second process on the same state directory fails immediately.
func TestDirectoryInUse(t *testing.T) {
	simulate(t, func(t *testing.T) {
		addrs := kafkatest.Fake(t).ListenAddrs()
		cluster(t, addrs, nil)
		fs := vfs.NewCrashableMem()
		first := start(t, &instance{cfg: configOf(addrs), fs: fs}, (*stream.App).Run)
		kafkatest.Eventually(t, waitTimeout, first.ready)
		began := time.Now()
		second := start(t, &instance{cfg: configOf(addrs), fs: fs}, (*stream.App).Run)
		require.ErrorContains(t, second.wait(), "state directory state is in use by another process; each instance needs its own")
		require.Less(t, time.Since(began), 2*time.Second)
		require.NoError(t, first.stop())
	})
}

// With minimal state retention and constant rebalancing, cleanup must never delete the state of an opening or running
// task.
//
//weir:race
func TestStateRetentionRacesRebalances(t *testing.T) {
	t.Parallel()
	seed := seedOf(t)
	records := input(rand.New(rand.NewPCG(uint64(seed), 0)), 1200)
	addrs := shortSessions(t).ListenAddrs()
	cluster(t, addrs, records[:100])
	cfg := func(name string) stream.Config {
		c := configFor(addrs, name)
		c.StateRetention, c.Workers = time.Millisecond, 2
		return c
	}
	stays := start(t, &instance{cfg: cfg("stays")}, (*stream.App).Run)
	fs := vfs.NewCrashableMem()
	for n := 100; n < 1100; n += 200 {
		fill(t, addrs, records[n:n+100])
		guest := start(t, &instance{cfg: cfg("guest"), fs: fs}, (*stream.App).Run)
		kafkatest.Eventually(t, waitTimeout, func() error { return errors.Join(stays.ready(), guest.ready()) })
		fill(t, addrs, records[n+100:n+200])
		require.NoError(t, guest.stop())
	}
	fill(t, addrs, records[1100:])
	awaitCaughtUp(t, addrs)
	require.NoError(t, stays.stop())
	last := finish(t, cfg("stays"), stays.fs)
	v := check(t, addrs, records, last.fs)
	auditCrashedDisk(t, v.audit, fs)
}

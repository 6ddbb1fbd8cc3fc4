package faults

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/internal/test/kit/verify"
	"github.com/weirstream/weir/stream"
)

// A crash specifies the nth visit to a crash point, and the percentage of unsynced data that survives.
type crash struct {
	at       checkpoint.Point
	nth      int
	unsynced int
}

func (c crash) String() string { return fmt.Sprintf("%s, time %d, %d%%", c.at, c.nth, c.unsynced) }

// runUntilCrash runs an instance until it crashes and returns the surviving disk, or nil if the input ended first.
func runUntilCrash(t *testing.T, i *instance, c crash, seed int64) *vfs.MemFS {
	t.Helper()
	var hits atomic.Int64
	var left atomic.Pointer[vfs.MemFS]
	i.net = &network{}
	i.hook = func(p checkpoint.Point) error {
		if left.Load() != nil {
			return errors.New("already crashed")
		}
		if p != c.at || hits.Add(1) < int64(c.nth) {
			return nil
		}
		left.Store(crashed(i.fs, c.unsynced, seed))
		i.net.Cut()
		return errors.New("injected crash")
	}
	start(t, i, (*stream.App).RunUntilEnd)
	err := i.wait()
	if left.Load() == nil {
		require.NoError(t, err)
		return nil
	}
	var crash *checkpoint.CrashError
	if err != nil { // a crash during shutdown may return no error
		require.ErrorAs(t, err, &crash)
	}
	return left.Load()
}

// points lists all crash points except BetweenClosing, which needs more windows than job has.
var points = []checkpoint.Point{
	checkpoint.AfterPoll, checkpoint.AfterProcess, checkpoint.AfterFlush, checkpoint.BeforeOffsets, checkpoint.AfterOffsets,
	checkpoint.BeforeEnd, checkpoint.AfterEnd, checkpoint.BeforeWrite, checkpoint.DuringWrite,
}

// inOpenTransaction contains the crash points at which a non-empty transaction is open.
var inOpenTransaction = map[checkpoint.Point]bool{
	checkpoint.AfterFlush: true, checkpoint.BeforeOffsets: true, checkpoint.AfterOffsets: true, checkpoint.BeforeEnd: true,
}

func configOf(addrs []string) stream.Config {
	return stream.Config{Brokers: addrs, Instance: "one", FetchMaxBytes: 512}
}

// After a crash at each point, a new process on the surviving disk must produce the oracle's results.
func TestCrashPoints(t *testing.T) {
	t.Parallel()
	for n, at := range points {
		for m, unsynced := range []int{0, 50, 100} {
			c := crash{at, 2 + (n+m)%4, unsynced}
			t.Run(fmt.Sprintf("%s/%d", at, unsynced), func(t *testing.T) {
				t.Parallel()
				// Timing decides whether the interrupted transaction holds records, or only offsets. Every round is checked.
				for round := 1; !crashAndRecover(t, c) && inOpenTransaction[c.at]; round++ {
					require.Less(t, round, 10, "no crash aborted a record")
				}
			})
		}
	}
}

// crashAndRecover verifies the results after one crash, and reports whether the crash aborted records.
func crashAndRecover(t *testing.T, c crash) (aborted bool) {
	seed := seedOf(t)
	records := input(rand.New(rand.NewPCG(uint64(seed), 0)), 600)
	addrs := kafkatest.Fake(t).ListenAddrs()
	cluster(t, addrs, records)
	left := runUntilCrash(t, &instance{cfg: configOf(addrs)}, c, seed)
	require.NotNil(t, left, "the crash point was not reached")
	next := start(t, &instance{cfg: configOf(addrs), fs: crashed(left, 100, 0)}, (*stream.App).RunUntilEnd)
	require.NoError(t, next.wait())
	v := check(t, addrs, records, next.fs)
	auditCrashedDisk(t, v.audit, left)
	return v.aborted > 0
}

// auditCrashedDisk compares the state on a crashed disk with the changelogs.
func auditCrashedDisk(t *testing.T, a *verify.Audit, left *vfs.MemFS) {
	t.Helper()
	withStateDB(t, left, func(db *store.DB) {
		found, err := a.Check(db)
		require.NoError(t, err)
		t.Logf("left on disk: %+v", found)
	})
}

// The process crashes repeatedly at random points and restarts on the surviving disk.
func TestManyCrashes(t *testing.T) {
	t.Parallel()
	for n := range 3 {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			seed := seedOf(t)
			rng := rand.New(rand.NewPCG(uint64(seed), 1))
			records := input(rng, 900)
			addrs := kafkatest.Fake(t).ListenAddrs()
			cluster(t, addrs, records)
			var disks []*vfs.MemFS
			fs := vfs.NewCrashableMem()
			for range 6 {
				c := crash{points[rng.IntN(len(points))], 1 + rng.IntN(6), []int{0, 30, 70, 100}[rng.IntN(4)]}
				t.Log(c)
				left := runUntilCrash(t, &instance{cfg: configOf(addrs), fs: fs}, c, rng.Int64())
				if left == nil {
					break
				}
				disks = append(disks, left)
				fs = crashed(left, 100, 0)
			}
			last := start(t, &instance{cfg: configOf(addrs), fs: fs}, (*stream.App).RunUntilEnd)
			require.NoError(t, last.wait())
			require.NotEmpty(t, disks, "nothing crashed")
			v := check(t, addrs, records, last.fs)
			for _, left := range disks {
				auditCrashedDisk(t, v.audit, left)
			}
		})
	}
}

// The process is killed at random times, independently of crash points.
//
//weir:race
func TestKilledAnytime(t *testing.T) {
	t.Parallel()
	for n := range 2 {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			seed := seedOf(t)
			rng := rand.New(rand.NewPCG(uint64(seed), 2))
			records := input(rng, 900)
			c := kafkatest.Fake(t)
			addrs := c.ListenAddrs()
			cluster(t, addrs, records)
			var fetches atomic.Int64
			c.ControlKey(int16(kmsg.Fetch), func(kmsg.Request) (kmsg.Response, error, bool) {
				c.KeepControl()
				fetches.Add(1)
				return nil, nil, false
			})
			fs := vfs.NewCrashableMem()
			var disks []*vfs.MemFS
			for range 5 {
				until := fetches.Load() + 1 + rng.Int64N(15)
				i := start(t, &instance{cfg: configOf(addrs), fs: fs}, (*stream.App).Run)
				for tick := time.Tick(time.Millisecond); fetches.Load() < until; {
					<-tick
				}
				left := i.kill([]int{0, 10, 50, 100}[rng.IntN(4)], rng.Int64())
				disks = append(disks, left)
				fs = crashed(left, 100, 0)
			}
			last := finish(t, configOf(addrs), fs)
			v := check(t, addrs, records, last.fs)
			for _, left := range disks {
				auditCrashedDisk(t, v.audit, left)
			}
		})
	}
}

// With at-least-once processing, a crash may duplicate results but must not lose any.
func TestCrashPointsAtLeastOnce(t *testing.T) {
	t.Parallel()
	for n, at := range points {
		c := crash{at, 2 + n%4, 50}
		t.Run(string(at), func(t *testing.T) {
			t.Parallel()
			seed := seedOf(t)
			records := input(rand.New(rand.NewPCG(uint64(seed), 0)), 600)
			addrs := kafkatest.Fake(t).ListenAddrs()
			cluster(t, addrs, records)
			cfg := configOf(addrs)
			cfg.Guarantee = stream.AtLeastOnce
			left := runUntilCrash(t, &instance{cfg: cfg}, c, seed)
			require.NotNil(t, left, "the crash point was not reached")
			next := start(t, &instance{cfg: cfg, fs: left}, (*stream.App).RunUntilEnd)
			require.NoError(t, next.wait())
			checkAtLeast(t, addrs, records)
			r, ctx := reader(t, addrs)
			auditCrashedDisk(t, audit(ctx, t, r), next.fs)
		})
	}
}

func seedOf(t *testing.T) int64 { return int64(tier.Seed(t) >> 1) }

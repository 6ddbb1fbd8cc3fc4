package sim

import (
	"context"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/disk"
	"github.com/weirstream/weir/internal/test/kit/verify/oracle"
	"github.com/weirstream/weir/stream"
)

// An active task and its standby replica run for 10 and for 100 retention periods, with restarts, and then the standby takes over.
func TestOldStandbyCostsAsMuchAsYoungOne(t *testing.T) {
	forSeeds(t, 1, func(t *testing.T, seed uint64) { // the child process has a heap of its own
		young, old := takeOverAfter(t, 10, seed), takeOverAfter(t, 100, seed)
		t.Logf("after 10 periods: %+v\nafter 100 periods: %+v", young, old)
		level := func(what string, young, old int64) {
			assert.Positive(t, young, what)
			assert.LessOrEqual(t, old, young*3/2, what)
		}
		level("bytes of the active task", young.active.bytes, old.active.bytes)
		level("bytes of the standby", young.standby.bytes, old.standby.bytes)
		level("memory", young.memory, old.memory)
		level("allocations of the takeover", young.takeover, old.takeover)
		assert.Equal(t, old.active.rows, old.standby.rows)
		assert.Equal(t, young.standby.rows, old.standby.rows)
		for store, rows := range old.standby.rows { // joins have no rows in Pebble, and their index shrinks with their files
			assert.LessOrEqual(t, old.standby.entries[store], rows, "index entries of store %d", store)
		}
		assert.LessOrEqual(t, old.standby.bytes, 2*old.active.bytes)
	})
}

// standbyCosts are the measurements of one run.
type standbyCosts struct {
	active, standby diskContent
	memory          int64 // heap bytes of both instances
	takeover        int64 // heap allocations, which measure work even on a loaded machine
}

// takeOverAfter measures a takeover after some retention periods. It checks the log, and compares the results with an undisturbed run.
func takeOverAfter(t *testing.T, periods int, seed uint64) (c standbyCosts) {
	var got, want oracle.History
	runScenario(t, func(t *testing.T, s *scenario) {
		g := newReplicatedJob(s, seed)
		defer g.stopAll()
		g.start("a")
		g.start("b")
		g.feed(1)
		g.restart("a")
		active, standby := g.roles()
		for range 3 {
			g.feed(periods / 5)
			g.restart(standby)
		}
		events := len(s.log.Lines("standby replica"))
		g.feed(periods - g.periods - 3)
		for range 3 { // as in real time, no join file of the standby then holds several periods
			wait(4 * time.Second)
			g.feed(1)
		}
		wait(15 * time.Second)
		assert.Len(t, s.log.Lines("standby replica"), events, "the standby stays ready")
		stillActive, _ := g.roles()
		require.Equal(t, active, stillActive)
		c.active, c.standby = contentOf(t, g.disks[active]), contentOf(t, g.disks[standby])

		before := heapStats()
		g.leave(active)
		g.feed(1)
		wait(3 * time.Second)
		c.takeover = int64(heapStats().Mallocs - before.Mallocs)
		c.memory = int64(before.HeapAlloc)
		assert.Empty(t, s.log.Lines("rebuilding"), "the standby takes over with its own state")

		g.feed(8)
		g.start(active)
		assert.NotEmpty(t, s.log.Lines("rebuilding"), "the changelogs were purged while the instance was away")
		g.leave(standby)
		g.feed(3)
		wait(5 * time.Second)
		g.stopAll()
		c.memory -= int64(heapStats().HeapAlloc) // what remains belongs to the broker and the disks
		assert.Empty(t, append(s.log.Lines("level=WARN"), s.log.Lines("level=ERROR")...))
		got, periods = s.output(), g.periods
	})
	runScenario(t, func(t *testing.T, s *scenario) {
		g := newReplicatedJob(s, seed)
		defer g.stopAll()
		g.feed(periods)
		g.start("a")
		want = s.output()
	})
	require.NotEmpty(t, want)
	require.NoError(t, sorted(want).Same(sorted(got)))
	return c
}

func heapStats() (m runtime.MemStats) {
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&m)
	return m
}

// A replicatedJob runs instances of a job, by default everyStore, with one standby replica.
type replicatedJob struct {
	*scenario
	build   func() *stream.Topology
	rng     *rand.Rand // for network delays
	disks   map[string]*vfs.MemFS
	running map[string]*instance
	periods int // of input so far
}

func newReplicatedJob(s *scenario, seed uint64) *replicatedJob {
	s.plan.standbys = 1
	s.log.ShowOnFailure(s.t)
	disks := map[string]*vfs.MemFS{"a": vfs.NewCrashableMem(), "b": vfs.NewCrashableMem()}
	return &replicatedJob{scenario: s, build: everyStore, rng: rand.New(rand.NewPCG(seed, *delay)), disks: disks,
		running: map[string]*instance{}}
}

func (g *replicatedJob) start(name string) {
	i := &instance{disk: g.disks[name], link: newLink(&g.net, rand.New(rand.NewPCG(g.rng.Uint64(), 0))), ended: make(chan struct{})}
	cfg := g.config(name, runSpec{workers: 1, commits: 200 * time.Millisecond, checkpoint: 4 * time.Second})
	cfg.MemoryLimit = 128 << 20
	require.NoError(g.t, i.start(g.build(), cfg, hooks.Replacements{PurgeEvery: 2 * time.Second}, (*stream.App).Run))
	g.running[name] = i
	wait(10 * time.Second)
	require.NoError(g.t, i.app.Ready())
}

func (g *replicatedJob) stop(name string) {
	i := g.running[name]
	delete(g.running, name)
	i.cancel()
	<-i.ended
	assert.NoError(g.t, i.err)
}

func (g *replicatedJob) restart(name string) {
	g.stop(name)
	g.start(name)
}

func (g *replicatedJob) leave(name string) {
	g.running[name].app.Leave()
	g.stop(name)
}

func (g *replicatedJob) roles() (active, standby string) {
	if starts := g.log.Lines("task started"); strings.Contains(starts[len(starts)-1], "on=a") {
		return "a", "b"
	}
	return "b", "a"
}

func (g *replicatedJob) stopAll() {
	for name := range g.running {
		g.stop(name)
	}
}

// feed writes the input of the next retention periods.
func (g *replicatedJob) feed(periods int) {
	client, err := g.client()
	require.NoError(g.t, err)
	defer client.Close()
	for range periods {
		require.NoError(g.t, client.ProduceSync(context.Background(), periodInput(g.periods)...).FirstErr())
		g.periods++
		wait(3 * time.Second)
	}
}

// diskContent describes a state directory as it would be after a full compaction. Pebble does not compact so little data in time.
type diskContent struct {
	bytes         int64        // of rows, index entries and join files
	rows, entries map[byte]int // by store ID
}

type quietPebble struct{ pebble.Logger }

func (quietPebble) Infof(string, ...any) {}

func contentOf(t *testing.T, live *vfs.MemFS) diskContent {
	fs, c := disk.Crashed(live, 100, 0), diskContent{rows: map[byte]int{}, entries: map[byte]int{}}
	db, err := pebble.Open("state/pebble", &pebble.Options{FS: fs, ReadOnly: true, Logger: quietPebble{pebble.DefaultLogger}})
	require.NoError(t, err)
	defer db.Close()
	it, err := db.NewIter(nil)
	require.NoError(t, err)
	defer it.Close()
	const prefixBytes = 7 // a tag, the store ID and the partition
	counts := map[byte]map[byte]int{'r': c.rows, 'i': c.entries}
	for it.First(); it.Valid(); it.Next() {
		if k := it.Key(); k[0] == 'd' && len(k) > prefixBytes && counts[k[prefixBytes]] != nil { // metadata has a fixed limit
			counts[k[prefixBytes]][k[2]]++
			c.bytes += int64(len(k) + len(it.Value()))
		}
	}
	names, err := fs.List("state/joins")
	require.NoError(t, err)
	for _, name := range names {
		info, err := fs.Stat("state/joins/" + name)
		require.NoError(t, err)
		c.bytes += info.Size()
	}
	return c
}

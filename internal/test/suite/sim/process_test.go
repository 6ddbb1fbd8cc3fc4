package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/disk"
	"github.com/weirstream/weir/stream"
)

// A process runs consecutive instances of the job on one disk.
type process struct {
	w    *world
	name string
	rng  *rand.Rand
	runs []runSpec
	disk *vfs.MemFS

	mu   sync.Mutex
	link *link // guarded by mu; nil between runs
}

// run executes all planned runs in order.
func (p *process) run() error {
	for n, l := range p.runs {
		wait(l.after)
		if err := p.runOnce(l); err != nil {
			return fmt.Errorf("process %s, run %d: %w", p.name, n+1, err)
		}
	}
	return nil
}

// runOnce starts an instance and ends it as l specifies.
func (p *process) runOnce(l runSpec) error {
	i := &instance{
		disk: p.disk, link: newLink(&p.w.net, rand.New(rand.NewPCG(p.rng.Uint64(), *delay))), ended: make(chan struct{}),
		unsynced: l.unsynced, seed: p.rng.Uint64(),
	}
	p.connect(i.link)
	defer p.connect(nil)
	if l.end == crashes {
		i.at, i.nth = l.at, l.nth
	}
	if err := i.start(p.w.job.top(), p.w.config(p.name, l), p.w.replacements(l), (*stream.App).Run); err != nil {
		return err
	}
	select {
	case <-i.ended:
	case <-time.After(l.duration):
		switch l.end {
		case crashes:
			i.kill()
		case leaves:
			i.app.Leave()
		}
		i.cancel()
		<-i.ended
	}
	disk, err := i.outcome()
	if i.crashedDisk != nil {
		p.w.saveDisk(p.name, disk)
	}
	if p.disk = disk; l.newDisk {
		p.disk = vfs.NewCrashableMem()
	}
	return err
}

// connect sets the link into which faults are injected.
func (p *process) connect(l *link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.link = l
}

// withLink calls f with the current link, if any.
func (p *process) withLink(f func(*link)) {
	p.mu.Lock()
	l := p.link
	p.mu.Unlock()
	if l != nil {
		f(l)
	}
}

func (w *world) replacements(l runSpec) hooks.Replacements {
	r := hooks.Replacements{PurgeEvery: l.purges, BulkFrom: 1 << 40}
	if w.plan.seed%2 == 0 {
		r.CacheBytes = 1 << 10 // force frequent evictions
	}
	if l.bulk {
		r.BulkFrom = 1
	}
	return r
}

// An instance is one run of a process. Only its disk and its writes to Kafka outlive it.
type instance struct {
	disk     *vfs.MemFS
	link     *link
	at       checkpoint.Point
	nth      int
	unsynced int
	seed     uint64
	passed   chan<- struct{} // a receiver that is waiting is woken at the next crash point; may be nil

	app    *stream.App
	cancel context.CancelFunc
	ended  chan struct{}
	err    error // valid once ended is closed

	mu          sync.Mutex
	crashedDisk *vfs.MemFS // guarded by mu; nil unless the instance crashed
}

func (i *instance) start(
	top *stream.Topology, cfg stream.Config, r hooks.Replacements, run func(*stream.App, context.Context) error,
) error {
	var hits int
	var mu sync.Mutex // guards hits across workers
	r.FS, r.Client = disk.FS{MemFS: i.disk}, []kgo.Opt{kgo.Dialer(i.link.dial)}
	r.Hook = func(p checkpoint.Point) error {
		mu.Lock()
		defer mu.Unlock()
		select {
		case i.passed <- struct{}{}:
		default:
		}
		if p == i.at {
			if hits++; hits == i.nth {
				i.kill()
			}
		}
		return nil
	}
	hooks.Override(&cfg, r)
	var err error
	if i.app, err = top.Build(cfg); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	i.cancel = cancel
	go func() {
		defer close(i.ended)
		i.err = run(i.app, ctx)
	}()
	return nil
}

// kill simulates a crash by copying the disk and cutting the link. The instance's remaining goroutines have no visible
// effect.
func (i *instance) kill() {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.crashedDisk == nil {
		i.crashedDisk = disk.Crashed(i.disk, i.unsynced, i.seed)
		i.link.set(dead)
		i.cancel()
	}
}

// outcome returns the disk of an exited instance, and its error unless it crashed.
func (i *instance) outcome() (*vfs.MemFS, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.crashedDisk != nil {
		return i.crashedDisk, nil
	}
	return i.disk, i.err
}

// wait sleeps in simulated time.
func wait(d time.Duration) {
	if d > 0 {
		<-time.After(d)
	}
}

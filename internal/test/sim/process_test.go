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
	"github.com/weirstream/weir/internal/test/disk"
	"github.com/weirstream/weir/stream"
)

// A process is what runs an instance of the job, one life after the other, on
// one disk.
type process struct {
	w     *world
	name  string
	rng   *rand.Rand
	lives []life
	disk  *vfs.MemFS

	mu   sync.Mutex
	link *link // of the present life; nil between lives
}

// run lives all lives.
func (p *process) run() error {
	for n, l := range p.lives {
		wait(l.after)
		if err := p.live(l); err != nil {
			return fmt.Errorf("process %s, life %d: %w", p.name, n+1, err)
		}
	}
	return nil
}

// live lives one life.
func (p *process) live(l life) error {
	i := &instance{
		disk: p.disk, link: newLink(&p.w.net, rand.New(rand.NewPCG(p.rng.Uint64(), *delay))), ended: make(chan struct{}),
		unsynced: l.unsynced, seed: p.rng.Uint64(),
	}
	p.connect(i.link)
	defer p.connect(nil)
	if l.end == crashes {
		i.at, i.nth = l.at, l.nth
	}
	if err := i.start(p.w.job.top(), p.w.config(p.name, l), p.w.replaced(l), (*stream.App).Run); err != nil {
		return err
	}
	select {
	case <-i.ended:
	case <-time.After(l.lasts):
		switch l.end {
		case crashes:
			i.kill()
		case leaves:
			i.app.Leave()
		}
		i.cancel()
		<-i.ended
	}
	disk, err := i.remains()
	if i.left != nil {
		p.w.keep(p.name, disk)
	}
	if p.disk = disk; l.newDisk {
		p.disk = vfs.NewCrashableMem()
	}
	return err
}

// connect says which link troubles concern.
func (p *process) connect(l *link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.link = l
}

// do does something to the present link, if there is one.
func (p *process) do(f func(*link)) {
	p.mu.Lock()
	l := p.link
	p.mu.Unlock()
	if l != nil {
		f(l)
	}
}

func (w *world) replaced(l life) hooks.Replacements {
	r := hooks.Replacements{PurgeEvery: l.purges, BulkFrom: 1 << 40}
	if w.plan.seed%2 == 0 {
		r.CacheBytes = 1 << 10 // so few rows that they come and go
	}
	if l.bulk {
		r.BulkFrom = 1
	}
	return r
}

// An instance is one life of a process. What survives it is its disk, and what
// it wrote to Kafka.
type instance struct {
	disk     *vfs.MemFS
	link     *link
	at       checkpoint.Point
	nth      int
	unsynced int
	seed     uint64

	app    *stream.App
	cancel context.CancelFunc
	ended  chan struct{}
	err    error // of the run, once ended

	mu   sync.Mutex
	left *vfs.MemFS // what a crash has left of the disk; nil if there was none
}

// start starts the instance.
func (i *instance) start(top *stream.Topology, cfg stream.Config, r hooks.Replacements, run func(*stream.App, context.Context) error) error {
	var hits int
	var mu sync.Mutex // of workers
	r.FS, r.Client = disk.FS{MemFS: i.disk}, []kgo.Opt{kgo.Dialer(i.link.dial)}
	r.Hook = func(p checkpoint.Point) error {
		mu.Lock()
		defer mu.Unlock()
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

// kill ends the process as it stands. What it still does can reach nobody: its
// disk is another's by now, and its connections are cut.
func (i *instance) kill() {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.left == nil {
		i.left = disk.Crashed(i.disk, i.unsynced, i.seed)
		i.link.set(dead)
		i.cancel()
	}
}

// remains is what is left of the disk of an instance that has ended, and how it
// ended unless it died.
func (i *instance) remains() (*vfs.MemFS, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.left != nil {
		return i.left, nil
	}
	return i.disk, i.err
}

// wait lets simulated time pass.
func wait(d time.Duration) {
	if d > 0 {
		<-time.After(d)
	}
}

package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/disk"
	"github.com/weirstream/weir/stream"
)

// A world is one simulation: a broker, processes, and what they said.
type world struct {
	plan      plan
	job       job
	net       kfake.VirtualNetwork
	broker    *kfake.Cluster
	processes []*process
	log       transcript
	began     time.Time

	mu   sync.Mutex
	left []remains
}

// remains are the disk that a crash has left.
type remains struct {
	process string
	disk    *vfs.MemFS
}

// simulate carries a plan out and returns what is wrong with the result. It must
// run in a bubble of synctest.
func simulate(p plan) (w *world, err error) {
	w = &world{plan: p, job: jobs[p.kind](rand.New(rand.NewPCG(p.seed, 2)), p.records), began: time.Now()}
	w.log.h = slog.NewTextHandler(&w.log, &slog.HandlerOptions{Level: slog.LevelInfo})
	if w.broker, err = kfake.NewCluster(kfake.Ports(9092), kfake.ListenFn(w.net.Listen)); err != nil {
		return w, err
	}
	defer w.broker.Close()
	for _, topics := range []map[string]int32{w.job.sources, w.job.sinks} {
		for _, name := range slices.Sorted(keys(topics)) {
			if err := w.broker.CreateTopic(name, topics[name], nil); err != nil {
				return w, err
			}
		}
	}
	if p.markers > 0 {
		if err := w.delayMarkers(); err != nil {
			return w, err
		}
	}
	for i, lives := range p.lives {
		rng := rand.New(rand.NewPCG(p.seed, uint64(100+i)))
		w.processes = append(w.processes, &process{w: w, name: fmt.Sprint("p", i), rng: rng, lives: lives, disk: vfs.NewCrashableMem()})
	}
	if err := w.act(); err != nil {
		return w, err
	}
	if err := w.finish(); err != nil {
		return w, err
	}
	wait(p.markers)
	return w, w.check()
}

// delayMarkers delays those of the transactions of the job.
func (w *world) delayMarkers() error {
	plan, err := hooks.PlanOf(w.job.top(), "")
	if err != nil {
		return err
	}
	m := &lateMarkers{broker: w.broker, late: w.plan.markers}
	for _, sub := range plan.Subs {
		for _, n := range sub.Sources {
			m.topics = append(m.topics, plan.TopicOf(n))
		}
		for _, n := range sub.Stores {
			m.topics = append(m.topics, plan.ChangelogTopic(n))
		}
	}
	m.install()
	return nil
}

// act lets everything happen that is planned.
func (w *world) act() error {
	acts := []func() error{w.feed, w.trouble}
	for _, p := range w.processes {
		acts = append(acts, p.run)
	}
	errs := make([]error, len(acts))
	var all sync.WaitGroup
	for i, act := range acts {
		all.Go(func() { errs[i] = act() })
	}
	all.Wait()
	return errors.Join(errs...)
}

// feed writes the input, some at a time.
func (w *world) feed() error {
	cl, err := w.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	defer cl.Close()
	rng := rand.New(rand.NewPCG(w.plan.seed, 3))
	input, n := w.job.input, len(w.job.input)
	for len(input) > 0 {
		some := min(len(input), 1+rng.IntN(1+n/5))
		if err := cl.ProduceSync(context.Background(), input[:some]...).FirstErr(); err != nil {
			return fmt.Errorf("feeding: %w", err)
		}
		input = input[some:]
		wait(w.plan.lasts * time.Duration(some) / time.Duration(n))
	}
	return nil
}

// trouble lets everything go wrong that is planned to.
func (w *world) trouble() error {
	for _, t := range w.plan.troubles {
		wait(time.Until(w.began.Add(t.at)))
		p := w.processes[t.process]
		switch t.what {
		case refuse:
			w.broker.Fault(kfake.Fault{Keys: []kmsg.Key{t.request}, Err: t.code, When: ofApp})
		case lose:
			p.do(func(l *link) { l.loseAnswer(t.request) })
		case pause:
			p.do(func(l *link) { l.setFor(held, t.lasts) })
		case cutOff:
			p.do(func(l *link) { l.setFor(down, t.lasts) })
		}
	}
	return nil
}

// ofApp reports whether a request is not of those who write the input.
func ofApp(r kmsg.Request) bool {
	p, ok := r.(*kmsg.ProduceRequest)
	return !ok || p.TransactionID != nil
}

// finish runs an instance to the end of the input, on one of the disks.
func (w *world) finish() error {
	p := w.processes[w.plan.seed%uint64(len(w.processes))]
	i := &instance{disk: p.disk, link: newLink(&w.net, rand.New(rand.NewPCG(w.plan.seed, 4+*delay))), ended: make(chan struct{})}
	l := life{workers: 1 + int(w.plan.seed%2), commits: 100 * time.Millisecond, checkpoint: time.Second, purges: time.Second, fetch: 1 << 20}
	if err := i.start(w.job.top(), w.config(p.name, l), w.replaced(l), (*stream.App).RunUntilEnd); err != nil {
		return err
	}
	select {
	case <-i.ended:
	case <-time.After(patience):
		ready := i.app.Ready()
		i.cancel()
		<-i.ended
		return fmt.Errorf("the last run has not come to its end within %v: %v", patience, ready)
	}
	w.keep("last", i.disk)
	return i.err
}

// patience is how long the last run may take: timeouts of sessions and transactions
// are far below that.
const patience = 3 * time.Minute

func (w *world) config(instance string, l life) stream.Config {
	return stream.Config{
		Brokers: w.broker.ListenAddrs(), Instance: instance, StateDir: "state", Workers: l.workers, MemoryLimit: 16 << 20,
		CommitInterval: l.commits, CheckpointAge: l.checkpoint, FetchMaxBytes: l.fetch,
		SessionTimeout: 6 * time.Second, TransactionTimeout: 10 * time.Second, Standbys: w.plan.standbys,
		Logger: slog.New(w.log.h).With("on", instance),
	}
}

// client returns a client whose connections nothing happens to.
func (w *world) client(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(w.broker.ListenAddrs()...), kgo.Dialer(w.net.DialContext)}, opts...)...)
}

// keep keeps a copy of a disk, to be looked at in the end.
func (w *world) keep(process string, left *vfs.MemFS) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.left = append(w.left, remains{process, disk.Crashed(left, 100, 0)})
}

// A transcript is what processes have logged.
type transcript struct {
	h   slog.Handler
	mu  sync.Mutex
	buf bytes.Buffer
}

func (t *transcript) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.buf.Write(b)
}

var _ io.Writer = (*transcript)(nil)

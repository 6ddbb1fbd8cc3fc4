package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/disk"
	"github.com/weirstream/weir/stream"
)

// A world is one simulation: a broker, the processes and their logs.
type world struct {
	plan      plan
	job       job
	net       kfake.VirtualNetwork
	broker    *kfake.Cluster
	processes []*process
	log       apptest.Log
	began     time.Time

	mu    sync.Mutex
	disks []savedDisk
}

// A savedDisk is a copy of a process's disk for the final audit.
type savedDisk struct {
	process string
	disk    *vfs.MemFS
}

// simulate executes a plan and verifies the result. It must run in a synctest bubble.
func simulate(p plan) (w *world, err error) {
	w = &world{plan: p, job: p.job(rand.New(rand.NewPCG(p.seed, 2)), p.records), began: time.Now()}
	opts := []kfake.Opt{kfake.Ports(9092), kfake.ListenFn(w.net.Listen)}
	if p.onKafka3() {
		opts = append(opts, kfake.MaxVersions(kversion.V3_9_0()))
	}
	if w.broker, err = kfake.NewCluster(opts...); err != nil {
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
	for i, runs := range p.runs {
		rng := rand.New(rand.NewPCG(p.seed, uint64(100+i)))
		w.processes = append(w.processes, &process{w: w, name: fmt.Sprint("p", i), rng: rng, runs: runs, disk: vfs.NewCrashableMem()})
	}
	if err := w.execute(); err != nil {
		return w, err
	}
	if err := w.finish(); err != nil {
		return w, err
	}
	wait(p.markers)
	return w, w.check()
}

// delayMarkers delays the transaction markers of the job's source and changelog topics.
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

// execute runs the input producer, the fault schedule and all processes concurrently.
func (w *world) execute() error {
	acts := []func() error{w.feed, w.injectFaults, w.pauseAsPlanned}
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

// feed produces the input in batches of random size.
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
			return fmt.Errorf("produce input: %w", err)
		}
		input = input[some:]
		wait(w.plan.duration * time.Duration(some) / time.Duration(n))
	}
	return nil
}

// injectFaults applies each planned fault at its scheduled time.
func (w *world) injectFaults() error {
	for _, t := range w.plan.faults {
		wait(time.Until(w.began.Add(t.at)))
		p := w.processes[t.process]
		switch t.kind {
		case rejectRequest:
			w.broker.Fault(kfake.Fault{Keys: []kmsg.Key{t.request}, Err: t.code, When: isFromApp})
		case loseResponse:
			p.withLink(func(l *link) { l.dropResponse(t.request) })
		case pause:
			p.withLink(func(l *link) { l.setFor(blocked, t.duration) })
		case cutOff:
			p.withLink(func(l *link) { l.setFor(down, t.duration) })
		}
	}
	return nil
}

// isFromApp excludes the non-transactional produce requests that write the input.
func isFromApp(r kmsg.Request) bool {
	p, ok := r.(*kmsg.ProduceRequest)
	return !ok || p.TransactionID != nil
}

// finish runs an instance to the end of the input, on one of the disks.
func (w *world) finish() error {
	p := w.processes[w.plan.seed%uint64(len(w.processes))]
	i := &instance{disk: p.disk, link: newLink(&w.net, rand.New(rand.NewPCG(w.plan.seed, 4+*delay))), ended: make(chan struct{})}
	l := runSpec{
		workers: 1 + int(w.plan.seed%2), commits: 100 * time.Millisecond, checkpoint: time.Second, purges: time.Second, fetch: 1 << 20,
	}
	if err := i.start(w.job.top(), w.config(p.name, l), w.replacements(l), (*stream.App).RunUntilEnd); err != nil {
		return err
	}
	select {
	case <-i.ended:
	case <-time.After(finalRunTimeout):
		ready := i.app.Ready()
		i.cancel()
		<-i.ended
		return fmt.Errorf("the final run did not finish within %v: %v", finalRunTimeout, ready)
	}
	w.saveDisk("last", i.disk)
	return i.err
}

// finalRunTimeout bounds the final run. It far exceeds the session and transaction timeouts.
const finalRunTimeout = 3 * time.Minute

func (w *world) config(instance string, l runSpec) stream.Config {
	return stream.Config{
		Brokers: w.broker.ListenAddrs(), Instance: instance, StateDir: "state", Workers: l.workers, MemoryLimit: 16 << 20,
		CommitInterval: l.commits, CheckpointAge: l.checkpoint, FetchMaxBytes: l.fetch,
		SessionTimeout: 6 * time.Second, TransactionTimeout: 10 * time.Second, Standbys: w.plan.standbys,
		Logger: w.log.Logger().With("on", instance),
	}
}

// client returns a client that is exempt from network faults.
func (w *world) client(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(w.clientOptions(), opts...)...)
}

func (w *world) clientOptions() []kgo.Opt {
	return []kgo.Opt{kgo.SeedBrokers(w.broker.ListenAddrs()...), kgo.Dialer(w.net.DialContext)}
}

// saveDisk copies a disk for the final audit.
func (w *world) saveDisk(process string, left *vfs.MemFS) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.disks = append(w.disks, savedDisk{process, disk.Crashed(left, 100, 0)})
}

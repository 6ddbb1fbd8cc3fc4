package faultmatrix

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/disk"
	"github.com/weirstream/weir/internal/test/kit/faultnet"
	"github.com/weirstream/weir/stream"
)

// An instance is one process of the job, with one worker.
type instance struct {
	name   string
	app    *stream.App
	proxy  faultnet.Proxy
	disk   *vfs.MemFS
	cancel context.CancelFunc

	mayExit     atomic.Bool
	exited      atomic.Bool
	err         error // from Run, once exited
	killInTxn   atomic.Bool
	killAtLeave atomic.Bool
	crashDisk   atomic.Pointer[vfs.MemFS] // set once killed

	mu   sync.Mutex
	seen progress
}

// progress is what an instance's requests reveal about it.
type progress struct {
	started   bool // it has checked its ACLs and topics, and the worker runs
	assigned  bool
	restoring bool // it has begun to open tasks
	inTxn     bool

	producerIDs int // how many it has written with
	producerID  int64
	epoch       int16
}

func (i *instance) observe(req kmsg.Request) progress {
	i.mu.Lock()
	defer i.mu.Unlock()
	s := &i.seen
	switch req := req.(type) {
	case *kmsg.InitProducerIDRequest: // the ACL check sends no timeout
		s.started = s.started || req.TransactionalID != nil && req.TransactionTimeoutMillis > 0
	case *kmsg.JoinGroupRequest:
		s.started = true
	case *kmsg.SyncGroupRequest:
		s.assigned = true
	case *kmsg.OffsetFetchRequest:
		s.restoring = s.restoring || s.assigned && req.RequireStable
	case *kmsg.EndTxnRequest:
		s.inTxn = false
	case *kmsg.ProduceRequest:
		var batch kmsg.RecordBatch
		if req.TransactionID == nil || len(req.Topics) == 0 || batch.ReadFrom(req.Topics[0].Partitions[0].Records) != nil {
			break
		}
		if s.producerIDs == 0 || batch.ProducerID != s.producerID {
			s.producerIDs++
		}
		s.inTxn, s.producerID, s.epoch = true, batch.ProducerID, batch.ProducerEpoch
	}
	return *s
}

func (i *instance) progress() progress { return i.observe(nil) }

func (i *instance) changedProducerID() bool { return i.progress().producerIDs > 1 }

const transactionTimeout = 30 * time.Second

// start starts an instance on the disk that it had before, and waits until it is ready.
func (r *run) start(name string) *instance {
	if r.disks[name] == nil {
		r.disks[name] = vfs.NewCrashableMem()
	}
	i := &instance{name: name, disk: r.disks[name]}
	i.proxy.Upstream = r.dial
	i.proxy.Select = func(req kmsg.Request) *faultnet.Fault { return r.selectFault(i, req) }
	cfg := stream.Config{
		Brokers: r.addrs, Instance: name, StateDir: "state", Workers: 1, MemoryLimit: 16 << 20, Guarantee: r.guarantee,
		SessionTimeout: 6 * time.Second, TransactionTimeout: transactionTimeout, Logger: r.log.With("on", name),
		CommitInterval: cmp.Or(r.interval, *commitInterval),
	}
	hooks.Override(&cfg, hooks.Replacements{
		FS: disk.FS{MemFS: i.disk}, Client: []kgo.Opt{kgo.Dialer(i.proxy.Dial)}, PurgeEvery: 300 * time.Millisecond,
		Hook: func(p checkpoint.Point) error { return r.atPoint(i, p) },
	})
	var err error
	i.app, err = r.topology().Build(cfg)
	r.must(err)
	var ctx context.Context
	ctx, i.cancel = context.WithCancel(r.ctx)
	r.background.Go(func() {
		defer i.exited.Store(true)
		if i.err = i.app.Run(ctx); !i.mayExit.Load() {
			r.fail(fmt.Errorf("instance %s exited: %v", name, i.err))
		}
	})
	r.await(name+" to be ready", func() bool { return i.app.Ready() == nil })
	return i
}

// atPoint runs on the worker's goroutine, between two steps of a commit.
func (r *run) atPoint(i *instance, p checkpoint.Point) (err error) {
	switch {
	case !i.progress().inTxn:
	case p == checkpoint.BeforeEnd && r.deliverInTxn.Swap(false):
		err = r.fault.Deliver(1)
	case p == checkpoint.BeforeOffsets && i.killInTxn.Swap(false):
		err = r.fault.Deliver(r.fault.Held())
		i.crash()
	}
	if err != nil {
		r.fail(err)
	}
	return nil
}

// crash cuts the instance off from the brokers and its disk.
func (i *instance) crash() {
	i.proxy.Cut()
	i.crashDisk.Store(disk.Crashed(i.disk, 100, 0))
	i.cancel()
}

// stop shuts an instance down and has it leave the group.
func (r *run) stop(i *instance) {
	i.mayExit.Store(true)
	i.app.Leave()
	i.cancel()
	r.await(i.name+" to stop", i.exited.Load)
	r.must(i.err)
}

// kill cuts an instance off from the brokers and its disk while a transaction has output but no offsets.
func (r *run) kill(i *instance) {
	i.mayExit.Store(true)
	i.killInTxn.Store(true)
	r.produce(1, "killed", counted)
	r.await(i.name+" to be killed", func() bool { return i.crashDisk.Load() != nil })
	r.disks[i.name] = i.crashDisk.Load()
}

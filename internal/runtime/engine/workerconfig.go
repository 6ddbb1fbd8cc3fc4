package engine

import (
	"cmp"
	"fmt"
	"os"
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/runtime/worker"
	"github.com/weirstream/weir/internal/storage/changelog"
	"github.com/weirstream/weir/internal/storage/inventory"
)

func (e *Engine) workerConfig(i int, end func(string, int32) int64) worker.Config {
	c, workers := e.cfg, int64(e.cfg.Workers)
	var read []string
	balance := assignor.Config{Instance: c.Instance, Address: e.queries.Address(), Aliases: inventory.AliasesOf(c.Plan)}
	for s, sub := range c.Plan.Subs {
		a := assignor.SubTopology{ID: sub.ID, Partitions: e.layout.Tasks[s], Counts: map[string]int32{}, Stateful: len(sub.Stores) > 0}
		for _, n := range sub.Stores {
			a.Stores = append(a.Stores, n.Name)
			if n.IsOptional() {
				a.Optional = append(a.Optional, n.Name)
			}
		}
		for _, n := range sub.Sources {
			topic := c.Plan.TopicOf(n)
			read = append(read, topic)
			a.Topics = append(a.Topics, topic)
			if p := e.layout.Partitions(topic); p < a.Partitions {
				a.Counts[topic] = p
			}
		}
		balance.Topology = append(balance.Topology, a)
	}
	if i == 0 && e.local.db != nil {
		// Only the first worker reports the instance's local state.
		balance.Warm = func() []assignor.WarmTask { return e.local.warmTasks(e.layout, e.catalog) }
	}
	name, buffer := workerName(c.Instance, i), max(e.memory.buffers/workers, minWorkerBuffer)
	w := worker.Config{
		Plan: c.Plan, Layout: e.layout, DB: e.local.db, Catalog: e.catalog,
		Admin: e.admin, AdminClient: e.client, Balance: balance,
		Restorer: e.restorer(&e.health.restoring, e.restoreSlots), Watch: e.watch, Pacer: c.Pacer,
		Client: client.Config{
			Common: e.clientOptions(), Last: c.Replaced.Client, Group: c.Plan.App, Instance: name, Topics: read, Catalog: e.catalog,
			Transactional: c.ExactlyOnce, SessionTimeout: c.SessionTimeout, TransactionTimeout: c.TransactionTimeout,
			FetchMaxBytes: c.FetchMaxBytes, BufferBytes: buffer, Batches: &e.batches, Brokers: e.brokers,
		},
		OrderWait: c.OrderWait, SpillDir: c.spillDir(), WrapSpillFile: c.Replaced.SpillFile,
		CommitInterval: c.CommitInterval, CheckpointAge: c.CheckpointAge,
		CacheBytes:  cmp.Or(c.Replaced.CacheBytes, (e.memory.caches-e.globalBytes())/workers),
		QueueBytes:  cmp.Or(c.Replaced.QueueBytes, buffer/2), // the client's responses have the other half
		MaxLiveHeap: e.memory.maxLive,
		Globals:     e.globalsByNode(),
		Hook:        c.Replaced.Hook, PurgeEvery: c.Replaced.PurgeEvery,
		StallWarnAfter: c.Replaced.StallWarnAfter, DrainTimeout: c.Replaced.DrainTimeout,
		Log: c.Log, LogOnce: &e.logOnce, Orphans: e.orphans,
		Metrics: e.metrics.Worker(name, c.Plan.DeclaredNames()), Trace: flow.NewTracer(c.Tracer, c.Plan.App),
	}
	if e.bounded {
		w.Bounded = end
	}
	return w
}

// spillDir returns the directory of the workers' scratch files. A stateless topology may have no state directory, and that of a test may
// not be on disk.
func (c *Config) spillDir() string {
	if c.StateDir == "" || c.Replaced.FS != nil {
		return os.TempDir()
	}
	return c.StateDir
}

func (e *Engine) restorer(progress *changelog.Progress, slots *changelog.Slots) *changelog.Restorer {
	return &changelog.Restorer{
		Options: e.clientOptions(), ReaderBytes: e.memory.buffers / concurrentRestores,
		Client: e.client, Log: e.cfg.Log, Now: time.Now, Progress: progress, Restored: e.layout.Restored,
		BulkFrom: e.cfg.Replaced.BulkFrom, BulkBytes: e.memory.bulk / concurrentRestores, Slots: slots,
	}
}

// workerName returns a worker's static member ID, which is also the suffix of its transactional ID.
func workerName(instance string, i int) string { return fmt.Sprintf("%s.%d", instance, i) }

package engine

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/storage/globaltable"
)

// globalBytes returns the cache size for decoded rows of global tables, which is subtracted from the task cache budget.
// The rows themselves are stored in Pebble, so memory use is bounded however large a table grows.
func (e *Engine) globalBytes() int64 {
	if len(e.cfg.Plan.Globals) == 0 {
		return 0
	}
	return e.memory.caches / 4
}

// loadGlobals reads the global tables up to their current end offsets. No task may start earlier, or its lookups would
// miss rows.
func (e *Engine) loadGlobals(ctx context.Context) error {
	nodes := e.cfg.Plan.Globals
	if len(nodes) == 0 {
		return nil
	}
	fetchBytes := int32(min(max(e.memory.buffers/4, 1<<20), 16<<20))
	e.globals = &globaltable.Reader{
		Options: append([]kgo.Opt{kgo.FetchMaxBytes(fetchBytes), kgo.FetchMaxPartitionBytes(fetchBytes)}, e.clientOptions()...),
		Batches: &e.batches, Admin: e.admin, Ends: e.ends(), Log: e.cfg.Log, OnWait: e.health.setPhase,
		Count: e.recordGlobalMetrics, OnTruncated: e.countTruncation, IgnoreEpochs: !e.brokers.ValidatesEpochs(),
		OnBlocked: func(cause error) { e.health.globalErr.Store(&cause) },
	}
	for _, n := range nodes {
		t, err := globaltable.Open(e.local.db, n, e.cfg.Plan.Names, e.globalBytes()/int64(len(nodes)))
		if err != nil {
			return err
		}
		e.globals.Tables = append(e.globals.Tables, t)
	}
	return e.globals.Load(ctx)
}

func (e *Engine) recordGlobalMetrics(t *globaltable.Table) {
	name, m := t.Node.Name, e.metrics
	m.GlobalRows.WithLabelValues(name).Set(float64(t.Rows()))
	m.GlobalLag.WithLabelValues(name).Set(float64(t.Lag()))
	read, drops := t.TakeCounts()
	m.In.WithLabelValues(t.Node.Topic).Add(float64(read))
	for k, n := range drops {
		m.Dropped.WithLabelValues(name, k.Reason.String()).Add(float64(n))
	}
}

// globalsByNode returns the global tables, indexed by node ID.
func (e *Engine) globalsByNode() map[int]flow.Global {
	if e.globals == nil {
		return nil
	}
	all := map[int]flow.Global{}
	for _, t := range e.globals.Tables {
		all[t.Node.ID] = t.Global
	}
	return all
}

package engine

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/storage/globaltable"
)

// globalBytes is the memory for decoded rows of global tables. It is taken from that of the tasks' caches; the rows
// themselves are in Pebble, whose memory is bounded too, since nobody knows how large a table will grow.
func (e *Engine) globalBytes() int64 {
	if len(e.cfg.Plan.Globals) == 0 {
		return 0
	}
	return e.memory.caches / 4
}

// loadGlobals reads the global tables up to where their topics end now. Until then no task may start, or it would miss
// rows that were there before its records.
func (e *Engine) loadGlobals(ctx context.Context) error {
	nodes := e.cfg.Plan.Globals
	if len(nodes) == 0 {
		return nil
	}
	fetched := int32(min(max(e.memory.buffers/4, 1<<20), 16<<20))
	e.globals = &globaltable.Reader{
		Options: append(e.common(), kgo.FetchMaxBytes(fetched), kgo.FetchMaxPartitionBytes(fetched)),
		Admin:   e.admin, Log: e.cfg.Log, Waits: func(doing string) { e.phase.Store(doing) }, Count: e.countGlobal, Lost: e.lost,
		Away: func(why error) { e.away.Store(&why) },
	}
	for _, n := range nodes {
		t, err := globaltable.Open(e.db, n, e.cfg.Plan.Names, e.globalBytes()/int64(len(nodes)))
		if err != nil {
			return err
		}
		e.globals.Tables = append(e.globals.Tables, t)
	}
	return e.globals.Load(ctx)
}

// countGlobal tells metrics of a global table.
func (e *Engine) countGlobal(t *globaltable.Table) {
	name, m := t.Node.Name, e.metrics
	m.GlobalRows.WithLabelValues(name).Set(float64(t.Rows()))
	m.GlobalLag.WithLabelValues(name).Set(float64(t.Lag()))
	read, drops := t.TakeCounts()
	m.In.WithLabelValues(t.Node.Topic).Add(float64(read))
	for k, n := range drops {
		m.Dropped.WithLabelValues(name, k.Reason.String()).Add(float64(n))
	}
}

// shared are the global tables as tasks find them.
func (e *Engine) shared() map[int]flow.Global {
	if e.globals == nil {
		return nil
	}
	all := map[int]flow.Global{}
	for _, t := range e.globals.Tables {
		all[t.Node.ID] = t.Global
	}
	return all
}

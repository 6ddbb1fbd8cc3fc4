package database

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// lossInterval is the time between the checks of a table, and the limit of each.
const lossInterval = 10 * time.Second

// A lossWatch reports that the table of a view has lost its rows. It stops neither the job nor the sink: the remedy is a backfill, which
// has to drain the running job.
type lossWatch struct {
	cfg     *Config
	sink    *graph.Node
	checked chan struct{} // closed after the first check, which must see the table before this instance writes to it
	isLost  atomic.Bool
}

func (w *lossWatch) run(ctx context.Context) {
	reported, _ := findLoss(ctx, w.cfg.Plan, w.sink) // the followers report an outage
	w.report(reported)
	close(w.checked)
	for w.sink.HoldsTable() && sleep.For(ctx, lossInterval) == nil {
		loss, err := findLoss(ctx, w.cfg.Plan, w.sink)
		if loss == tablehooks.MayHaveLostRows { // a running view may have deleted its last row
			loss = tablehooks.NoLoss
		}
		if err == nil && loss != reported {
			reported = loss
			w.report(loss)
		}
	}
}

func (w *lossWatch) report(loss tablehooks.Loss) {
	w.isLost.Store(loss == tablehooks.LostRows)
	log := w.cfg.Log.With("table", w.sink.Name, "remedy", w.cfg.Outline.RefillRemedy(w.sink).In(remedy.SQL))
	switch loss {
	case tablehooks.LostRows:
		log.Error("the table of a view has lost its rows in the database, as by DROP TABLE or TRUNCATE; the job writes only rows that " +
			"change, so the others stay missing until you apply the remedy in this log entry")
	case tablehooks.MayHaveLostRows:
		log.Warn("the table of a view is empty although the job has run before; if that database table should have rows, apply the " +
			"remedy in this log entry")
	}
}

// err is safe for concurrent use.
func (w *lossWatch) err() error {
	if !w.isLost.Load() {
		return nil
	}
	return fmt.Errorf("a backfill, because table %s has lost its rows; %s", w.sink.Name, w.cfg.Outline.RefillRemedy(w.sink).In(remedy.SQL))
}

// awaitFirstCheck returns at once if w is nil.
func (w *lossWatch) awaitFirstCheck() {
	if w != nil {
		<-w.checked
	}
}

func findLoss(ctx context.Context, plan *graph.Plan, sink *graph.Node) (tablehooks.Loss, error) {
	ctx, cancel := context.WithTimeout(ctx, lossInterval)
	defer cancel()
	return sink.Database.Losses.FindLoss(ctx, plan.ChangelogTopic(sink))
}

package backfill

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/kafka/txn"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/storage/savepoint"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/internal/sys/cgroup"
)

// correctionMemory returns the budget of the database in which sinks are compared. More than at the default limit would not be faster.
func correctionMemory(memoryLimit int64) int64 {
	return min(cmp.Or(memoryLimit, cgroup.DefaultBudget), cgroup.DefaultBudget) / 16
}

// hasKeysOf reports whether the deployed release has a table, with the keys encoded as in a sink.
func hasKeysOf(c *releasecheck.Comparison, table, sink *graph.Node) bool {
	return c.Backfill.Existing[table.ID] && c.StoredKeyOf(table) == sink.Key
}

// checkCorrectedSink reports a sink whose obsolete rows cannot all be found. It refuses if the user has asked for their deletion.
func (ch *checker) checkCorrectedSink(ctx context.Context, sink *graph.Node) error {
	starts, err := topicio.List(ctx, ch.Client, topicio.LogStart, sink.Topic)
	if err != nil || slices.Max(slices.Collect(maps.Values(starts))) == 0 {
		return err
	}
	if slices.ContainsFunc(sink.InputStores(), func(table *graph.Node) bool { return hasKeysOf(ch.comparison, table, sink) }) {
		return nil
	}
	cause := fmt.Sprintf("sink topic %s has deleted old records, and no deployed table has its keys in their encoding, so its consumers "+
		"could keep obsolete rows", sink.Topic)
	advice := remedy.NewSink.With("to a new topic")
	warning := cause + "; " + advice.In(ch.Plan.Language())
	if ch.selection.Options.CorrectSinks {
		ch.refuse(sink, cause, advice)
		ch.need(remedy.EmptyTopic.With(sink.Topic))
	} else if !slices.Contains(ch.comparison.Warnings, warning) {
		ch.comparison.Warnings = append(ch.comparison.Warnings, warning)
	}
	return nil
}

// checkCompactedSinks refuses to fill a store if a topic would keep its old updates as rows. The comparison has judged exact copies.
func (ch *checker) checkCompactedSinks(ctx context.Context) error {
	for _, sink := range ch.Plan.Nodes {
		if sink.Kind != graph.Sink || sink.Topic == "" || sink.ReceivesRows() || remedy.IsSQL(sink.Where) || !ch.selection.KeepsOldUpdates(sink) {
			continue
		}
		if err := ch.Catalog.Load(ctx, sink.Topic); err != nil {
			return err
		}
		if isCompacted(ch.Manager, sink.Topic) {
			ch.refuse(sink, fmt.Sprintf("the compacted sink topic %s would keep the old rows, and cannot be corrected, because it does not "+
				"receive all Updates of a table without windows under the table's keys", sink.Topic), releasecheck.PastToNewSink)
			ch.need(remedy.EmptyTopic.With(sink.Topic))
		}
	}
	return nil
}

// createStaging creates the topic that takes the place of a sink. It must accept every record that the sink does: a row that the error
// policy skipped would count as obsolete, and be deleted from the sink.
func (r *Run) createStaging(ctx context.Context, name, sinkName string) error {
	sink, err := r.topics.Catalog.Topic(sinkName)
	if err != nil {
		return err
	}
	if err := r.topics.CreateKeyed(ctx, name, sink.MaxBytes); err != nil {
		return err
	}
	staging, err := r.topics.Catalog.Topic(name)
	if err == nil && staging.MaxBytes < sink.MaxBytes {
		return fmt.Errorf("the backfill's temporary topic %s must hold the rows of sink topic %s, but accepts only %d bytes; "+
			"raise its max.message.bytes to %d, and deploy again", name, sinkName, staging.MaxBytes, sink.MaxBytes)
	}
	return err
}

// startCorrections sets r.corrections and r.replacements. It reads each sink once, so that a missing permission shows before the side run.
func (r *Run) startCorrections(ctx context.Context) (err error) {
	corrected := r.selection.Corrected()
	if len(r.slice.Slice.Staging) == 0 {
		return nil
	}
	dir := filepath.Join(r.dir, "corrections")
	if err := os.RemoveAll(dir); err != nil { // the copies of an earlier attempt may have missed tombstones
		return err
	}
	options := store.Options{Dir: dir, FS: r.job.FS, MemoryLimit: correctionMemory(r.job.MemoryLimit), Logger: r.job.Log}
	if r.copies, err = store.Open(options); err != nil {
		return err
	}
	for _, topic := range slices.Sorted(maps.Keys(corrected)) {
		c, err := r.openSinkCorrection(r.copies, corrected[topic])
		if err != nil {
			return err
		}
		r.corrections = append(r.corrections, c)
	}
	for _, sink := range r.selection.ReplacedTables() {
		t, err := r.openTableReplacement(sink)
		if err != nil {
			return err
		}
		r.replacements = append(r.replacements, t)
	}
	return r.followSinks(ctx)
}

func (r *Run) followSinks(ctx context.Context) error {
	for _, t := range r.replacements {
		if err := r.retry(ctx, func() error { return t.wanted.catchUp(ctx, r.topics.Client, r.job.Client) }); err != nil {
			return err
		}
	}
	for _, c := range r.corrections {
		if err := r.retry(ctx, func() error { return c.catchUp(ctx, r.topics.Client, r.job.Client) }); err != nil {
			return err
		}
	}
	return nil
}

// addCorrections adds the differences to the handover. Its restore writes them, so they precede every later update.
func (g *merger) addCorrections(ctx context.Context) error {
	var writers map[int64]writer
	if len(g.corrections) > 0 && !g.selection.Options.CorrectSinks {
		listed, _ := txn.List(ctx, g.topics.Admin, txn.ListTimeout, nil, nil) // not all brokers support it; the writers are then unknown
		writers = writersOf(g.topics.Plan.App, listed)
	}
	for _, c := range g.corrections {
		file, err := g.out.WriteFile(ctx, c.topic.Name, 0, func(add func(savepoint.Record) error) error { return c.differences(writers, add) })
		if err != nil {
			return fmt.Errorf("cannot correct sink topic %s: %w", c.topic.Name, err)
		}
		g.manifest.Handover.Corrections = append(g.manifest.Handover.Corrections, file)
		g.progress.report(fmt.Sprintf("sink topic %s receives %d corrections", c.topic.Name, file.Records))
		c.warnOfRemainingKeys(g.job.Log)
	}
	return nil
}

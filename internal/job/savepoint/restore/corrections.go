package restore

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/sink/database"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

// staleSinks returns the value of inventory.Control.StaleSinks after the restore. The replay writes only the rows that change, so a sink
// would keep what a backfill has written since the savepoint.
func (r *restore) staleSinks() (keys []string) {
	if r.manifest.Handover != nil {
		return r.manifest.Inventory.StaleSinks
	}
	now := r.target.control
	undone := slices.DeleteFunc(slices.Clone(now.History), func(e flow.Epoch) bool {
		return slices.ContainsFunc(r.manifest.Inventory.History, func(kept flow.Epoch) bool { return kept.ID == e.ID })
	})
	wasInterrupted := now.Restoring != nil && now.SideRun != nil // the history lacks such a backfill, which may have written any sink
	for _, sink := range r.plan.CopiesOfTables() {
		key := inventory.SinkKey(sink)
		if wasInterrupted || slices.ContainsFunc(undone, sink.WasFilledIn) || slices.Contains(now.StaleSinks, key) {
			keys = appendOnce(keys, key)
		}
	}
	return keys
}

// writeCorrections writes the upserts and tombstones with which a backfill corrects existing sinks. A repeated restore writes them again,
// which changes no row, because no instance has run in between.
func (r *restore) writeCorrections(ctx context.Context) error {
	for _, file := range r.manifest.Corrections() {
		topic, err := r.topics.Catalog.Topic(file.Topic)
		if err != nil {
			return err
		}
		err = r.saved.Read(ctx, file, func(rec savepoint.Record) error {
			now := time.Now().UnixMilli()
			if topic.Timed && (now-rec.Timestamp > topic.Behind/2 || rec.Timestamp-now > topic.Ahead) { // the brokers might reject it
				rec.Timestamp = now
			}
			partition, key := savepoint.SplitPlacedKey(rec.Key)
			return r.producer.send(ctx, file.Topic, partition, key, rec.Value, rec.Timestamp, rec.Headers)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// replacementOf returns the file with the rows that a backfill has computed for a database sink, or nil.
func (r *restore) replacementOf(n *graph.Node) *savepoint.File {
	for _, file := range r.manifest.Replacements() {
		if n.HoldsTable() && file.Topic == savepoint.ReplacementOf(n.Name) {
			return &file
		}
	}
	return nil
}

// replaceTables writes those rows. The database stores its position in them under the ID of the handover, so a repeated restore
// continues. A failure leaves the mark in place: the deployed release must not resume once any table may have the new rows.
func (r *restore) replaceTables(ctx context.Context) error {
	for _, n := range r.plan.Nodes {
		file := r.replacementOf(n)
		if file == nil {
			continue
		}
		if err := r.writeTo(ctx, n, func() error { return r.replaceTable(ctx, n, *file) }); err != nil {
			return fmt.Errorf("cannot correct table %s: %w; once the table accepts the rows, deploy again", n.Name, err)
		}
	}
	return nil
}

func (r *restore) replaceTable(ctx context.Context, sink *graph.Node, file savepoint.File) error {
	log, err := r.savedLogs(sink, r.manifest.ID).Claim(ctx, file)
	if err != nil {
		return err
	}
	if err := r.checkMark(ctx); err != nil {
		return err
	}
	return log.Replace(ctx, r.rowsOf(ctx, sink, file), file.Records)
}

func (r *restore) rowsOf(ctx context.Context, sink *graph.Node, file savepoint.File) database.RowReader {
	topic := r.plan.ChangelogTopic(sink)
	return func(visit func(*kgo.Record) error) error {
		var offset int64
		return r.saved.Read(ctx, file, func(rec savepoint.Record) error {
			offset++
			_, rec.Key = savepoint.SplitPlacedKey(rec.Key)
			row := kafkaRecord(rec)
			row.Topic, row.Offset = topic, offset
			return visit(row)
		})
	}
}

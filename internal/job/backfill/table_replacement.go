package backfill

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/storage/savepoint"
	"github.com/weirstream/weir/internal/store"
)

// A tableReplacement collects the rows that a database sink must have. The side run writes them to a staging topic instead of its log.
//
// The handover gets all of them, and the database finds the differences. No store says what it has after a rollback or a reset.
type tableReplacement struct {
	sink   *graph.Node
	wanted *topicCopy // holds a savepoint.Record
}

func (r *Run) stagingOf(sink *graph.Node) string {
	return r.slice.Slice.Staging[r.slice.ChangelogTopic(sink)]
}

func (r *Run) openTableReplacement(sink *graph.Node) (tableReplacement, error) {
	wanted, err := openTopicCopy(r.copies, r.stagingOf(sink), r.stagingOf(sink), func(rec *kgo.Record) (store.Change, bool) {
		return stagedChange(savepoint.PlacedKey(0, rec.Key), rec), true
	})
	return tableReplacement{sink, wanted}, err
}

func (t tableReplacement) rows(add func(savepoint.Record) error) error {
	return t.wanted.each(func(placed, row []byte) error {
		var r savepoint.Record
		if err := msgpack.Unmarshal(row, &r); err != nil {
			return err
		}
		r.Key, r.Value = placed, flow.Bytes(r.Value)
		return add(r)
	})
}

func (g *merger) addReplacements(ctx context.Context) error {
	for _, t := range g.replacements {
		file, err := g.out.WriteFile(ctx, savepoint.ReplacementOf(t.sink.Name), 0, t.rows)
		if err != nil {
			return fmt.Errorf("cannot save the rows of database sink %s: %w", t.sink.Name, err)
		}
		g.manifest.Handover.Replacements = append(g.manifest.Handover.Replacements, file)
		g.progress.report(fmt.Sprintf("database sink %s will have %d rows", t.sink.Name, file.Records))
	}
	return nil
}

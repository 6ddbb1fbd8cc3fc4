package releasecheck

import (
	"fmt"
	"maps"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/data/shape"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/store"
)

// DeployRemedy says how to carry out the verdicts NeedsRestore and NeedsBackfill.
const DeployRemedy = `run "streamrun deploy", or start the job with the setting deploy`

// Remedies that several checks offer.
var (
	deployRemedy  = remedy.Otherf(DeployRemedy)
	rewriteRemedy = deployRemedy.For("to keep the state")
	revertRemedy  = remedy.Revert.With().For("to keep the state")
	migrateRemedy = remedy.Migrate.With()
	emptyRemedy   = remedy.StartEmpty.With().For("to start with empty state")

	drainRemedy            = remedy.Otherf(`start the previous version, and run "streamrun deploy", which drains the topic`)
	stopDrainedRemedy      = remedy.Otherf("stop all instances of the previous version once it has drained the topic")
	drainedSavepointRemedy = remedy.Otherf("use a drained savepoint")
)

// encodingProblem returns why the topology's use of a topic conflicts with the stored entry, or "".
func encodingProblem(t inventory.Topic, c *Change, stored inventory.Topic) (cause string, remedies []remedy.Remedy) {
	switch name := c.Stored; {
	case stored.Format > store.Format:
		cause = fmt.Sprintf("topic %s was written by a newer version of Weir (format %d; this version supports up to %d)",
			name, stored.Format, store.Format)
		remedies = append(remedies, remedy.Otherf("upgrade Weir"),
			remedy.Otherf(`run "streamrun restore" with a savepoint that this version took`))
	case t.Role != stored.Role:
		cause = fmt.Sprintf("internal topic %s is now the %s of %s, but was previously a %s", name, t.Role, t.Store, stored.Role)
		remedies = append(remedies, remedy.Otherf("rename the operator"))
	case t.Role == inventory.DatabaseLog && (t.Key != stored.Key || t.Value != stored.Value):
		cause = fmt.Sprintf("%s: changelog topic %s has key and value encodings %q and %q, but the topology uses %q and %q, so unapplied "+
			"records would be misread", c.subject(), name, stored.Key, stored.Value, t.Key, t.Value)
		remedies = append(remedies, remedy.Otherf("let the previous version drain the topic and rename the operator"))
	case t.Role == inventory.DatabaseLog:
	case t.Role == inventory.Changelog:
		if diff := descriptorOf(t).Mismatch(descriptorOf(stored)); diff != "" {
			keep := revertRemedy
			if t.Kind == stored.Kind && t.Window == stored.Window && t.Key == stored.Key {
				keep = migrateRemedy
			}
			cause = fmt.Sprintf("%s is incompatible with its changelog %s: %s", c.subject(), name, diff)
			remedies = append(remedies, keep, emptyRemedy)
		}
	case t.Key != stored.Key || t.Value != stored.Value:
		cause = fmt.Sprintf("repartition topic %s has key and value encodings %q and %q, but the topology uses %q and %q, so "+
			"unprocessed records would be misread", name, stored.Key, stored.Value, t.Key, t.Value)
		remedies = append(remedies, migrateRemedy)
	case !stored.PlacesLike(t):
		cause = fmt.Sprintf("the keys of repartition topic %s were partitioned by %s, but are now partitioned by %s, so records "+
			"would not reach their state", name, partitionerName(stored), partitionerName(t))
		remedies = append(remedies, revertRemedy, remedy.StartAllEmpty.With().For("to start with empty state"))
	case t.Writers > 0 && t.Writers < stored.Writers:
		cause = fmt.Sprintf("repartition topic %s was written by %d tasks reading %v, but is now written by %d tasks reading %v, "+
			"so its watermark would wait for the removed tasks", name, stored.Writers, stored.From, t.Writers, t.From)
		remedies = append(remedies, remedy.Otherf(inventory.RestoreRemedy).For("to keep the state"))
	}
	return cause, remedies
}

// migrated returns the stored entry as it will be once the migrations have converted its values for t.
func migrated(t, stored inventory.Topic, migrations []graph.Migration) inventory.Topic {
	stored.Shapes, stored.Pieces = maps.Clone(stored.Shapes), maps.Clone(stored.Pieces)
	for _, m := range migrations {
		delete(stored.Shapes, m.Part)
		stored.Value = t.Value
		_, isVariable := t.Pieces[m.Part]
		for name, was := range stored.Pieces {
			if is, ok := t.Pieces[name]; ok && (name == m.Part || !isVariable) {
				stored.Pieces[name] = inventory.Piece{Kind: was.Kind, Encoding: is.Encoding, Dropped: was.Dropped}
			}
		}
	}
	return stored
}

// carryOver copies the fields of the stored entry that outlive a topology change. empty says that the topic has no data.
func carryOver(t *inventory.Topic, stored inventory.Topic, empty bool) {
	t.Unused, t.Missed, t.Revision = stored.Unused, stored.Missed, max(t.Revision, stored.Revision)
	if !empty && t.Shapes != nil {
		shapes := map[string]shape.Shape{}
		for part, s := range t.Shapes {
			shapes[part] = shape.Merge(stored.Shapes[part], s)
		}
		t.Shapes = shapes
	}
	if t.Role == inventory.Changelog && stored.Pieces != nil {
		pieces := maps.Clone(stored.Pieces) // removed state variables still have rows
		maps.Copy(pieces, t.Pieces)
		t.Pieces = pieces
	}
}

// descriptorOf converts a changelog entry to a state store descriptor.
func descriptorOf(t inventory.Topic) store.Descriptor {
	d := store.Descriptor{Name: t.Store, Kind: t.Kind, Window: t.Window, Key: t.Key, Value: t.Value, Pieces: map[string]store.Piece{}}
	for name, p := range t.Pieces {
		d.Pieces[name] = store.Piece{Kind: p.Kind, Encoding: p.Encoding}
	}
	return d
}

// feedsState reports whether the records of a repartition topic reach a store or a database sink in the tasks that read it. Otherwise its
// hash may change, as when its records only look up a table whose producers place the rows.
func feedsState(p *graph.Plan, sink *graph.Node) bool {
	for _, n := range p.SubOf(sink.Twin).Reached(sink.Twin, nil) {
		if n.Kind == graph.Stateful || n.Kind == graph.Database {
			return true
		}
	}
	return false
}

// partitionerName describes the partitioner of a repartition topic for messages.
func partitionerName(t inventory.Topic) string {
	switch {
	case t.Placed != "":
		return fmt.Sprintf("the partitioner %q", t.Placed)
	case t.Hash != "":
		return "the hash " + t.Hash
	}
	return "the hash murmur2 or crc32"
}

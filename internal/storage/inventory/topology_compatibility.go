package inventory

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/state"
)

// Of returns the inventory entries that a plan requires, by topic name. tasks holds the task count of each
// sub-topology.
func Of(p *graph.Plan, tasks []int32) map[string]Topic {
	topics := map[string]Topic{}
	for i, s := range p.Subs {
		for _, n := range s.Stores {
			t := Topic{
				Format: state.Format, Role: Changelog, Store: n.Name, Kind: n.Store.Kind, Window: n.Store.Window, Key: n.Store.Key,
				Value: n.Store.Value,
			}
			for name, piece := range n.Store.Pieces {
				if t.Pieces == nil {
					t.Pieces = map[string]Piece{}
				}
				t.Pieces[name] = Piece{piece.Kind, piece.Encoding}
			}
			topics[p.ChangelogTopic(n)] = t
		}
		for _, n := range s.Databases {
			topics[p.ChangelogTopic(n)] = Topic{Format: state.Format, Role: DatabaseLog, Store: n.Name, Key: n.Key, Value: n.Value}
		}
		for _, n := range s.Repartitions {
			t := Topic{Format: state.Format, Role: Repartition, Key: n.Key, Value: n.Value, From: sourceTopics(p, s)}
			if !p.ReadsPattern(s) {
				t.Writers = tasks[i]
			}
			if n.CustomPartitioner != nil {
				t.Placed = n.CustomPartitioner.Name
			}
			topics[p.RepartitionTopic(n)] = t
		}
	}
	return topics
}

// sourceTopics lists the topics that a sub-topology reads.
func sourceTopics(p *graph.Plan, s *graph.Sub) (names []string) {
	for _, n := range s.Sources {
		names = append(names, p.TopicOf(n))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// noID is the ID of every topic on brokers without topic IDs.
var noID = kadm.TopicID{}.String()

// Reconcile returns a copy of the inventory updated with want, and an error that names each incompatible topic. ids
// holds the IDs of the existing topics; entries recorded under another ID are replaced. Topics that do not exist yet
// are recorded without an ID and must be reconciled again after creation.
func (inv *Inventory) Reconcile(want map[string]Topic, ids map[string]string) (*Inventory, error) {
	next := inv.clone()
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(want)) {
		t, stored := want[name], next.Topics[name]
		t.ID = ids[name]
		if stored.ID != "" && t.ID == "" {
			// The topic was either deleted or is too new to be in the metadata. Keep the entry until its ID is known.
			continue
		}
		if stored.Role != "" && t.ID != "" && (stored.ID == "" || stored.ID == noID || stored.ID == t.ID) {
			if err := t.checkCompatible(name, stored); err != nil {
				errs = append(errs, err)
			}
			t.carryOver(stored)
		}
		next.Topics[name] = t
	}
	return next, errors.Join(errs...)
}

// checkCompatible returns an error if the topology's use of a topic conflicts with the stored entry.
func (t Topic) checkCompatible(name string, stored Topic) error {
	switch {
	case stored.Format > state.Format:
		return fmt.Errorf("topic %s was written by a newer version of Weir (format %d; this version supports up to %d); "+
			"upgrade Weir, or reset the application", name, stored.Format, state.Format)
	case t.Role != stored.Role:
		return fmt.Errorf("internal topic %s is now the %s of %s, but was previously a %s; rename the operator or reset the application",
			name, t.Role,
			t.Store, stored.Role)
	case t.Role == DatabaseLog && (t.Key != stored.Key || t.Value != stored.Value):
		return fmt.Errorf("database sink %s: changelog topic %s has key and value encodings %q and %q, but the topology uses "+
			"%q and %q, so unapplied records would be misread; let the previous version drain the topic and rename "+
			"the operator, or reset the application", t.Store, name, stored.Key, stored.Value, t.Key, t.Value)
	case t.Role == DatabaseLog:
		return nil
	case t.Role == Changelog:
		if diff := t.descriptor().Mismatch(stored.descriptor()); diff != "" {
			return fmt.Errorf("store %s is incompatible with its changelog %s: %s; rename the operator to start with empty "+
				"state, or reset the application", t.Store, name, diff)
		}
		return nil
	case t.Key != stored.Key || t.Value != stored.Value:
		return fmt.Errorf("repartition topic %s has key and value encodings %q and %q, but the topology uses %q and %q, so "+
			"unprocessed records would be misread; let the previous version drain the topic and rename the "+
			"operator, or reset the application", name, stored.Key,
			stored.Value, t.Key, t.Value)
	case t.Placed != stored.Placed:
		return fmt.Errorf("the keys of repartition topic %s were partitioned by %s, but are now partitioned by %s, so records "+
			"would not reach their state; rename the operator and its downstream stores, or reset the application",
			name, partitionerName(stored.Placed),
			partitionerName(t.Placed))
	case t.Writers > 0 && t.Writers < stored.Writers:
		return fmt.Errorf("repartition topic %s was written by %d tasks reading %v, but is now written by %d tasks reading %v, "+
			"so its watermark would wait for the removed tasks; let the previous version drain the topic and rename "+
			"the operator, or reset the application",
			name, stored.Writers, stored.From, t.Writers, t.From)
	}
	return nil
}

// partitionerName describes a partitioner for messages. own is the name of a custom partitioner, or empty.
func partitionerName(own string) string {
	if own == "" {
		return "their hash"
	}
	return fmt.Sprintf("the partitioner %q", own)
}

// carryOver copies the fields of the stored entry that outlive a topology change.
func (t *Topic) carryOver(stored Topic) {
	t.Unused = stored.Unused
	if t.Role != Changelog || stored.Pieces == nil {
		return
	}
	pieces := maps.Clone(stored.Pieces) // removed state variables still have rows
	maps.Copy(pieces, t.Pieces)
	t.Pieces = pieces
}

// equal reports whether two inventories have the same content, ignoring write metadata.
func (inv *Inventory) equal(other *Inventory) bool {
	return inv != nil && reflect.DeepEqual(inv.Topics, other.Topics) && slices.Equal(inv.Inputs, other.Inputs) &&
		slices.Equal(inv.Matched, other.Matched) && reflect.DeepEqual(inv.Control, other.Control) &&
		(inv.Inputs == nil) == (other.Inputs == nil)
}

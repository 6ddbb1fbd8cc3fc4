package inventory

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/state"
)

// Of says what the internal topics of a plan are to hold, by name. tasks is how many
// tasks each sub-topology has.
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
			t := Topic{Format: state.Format, Role: Repartition, Key: n.Key, Value: n.Value, From: read(p, s)}
			if !p.Varies(s) {
				t.Writers = tasks[i]
			}
			if n.Own != nil {
				t.Placed = n.Own.Name
			}
			topics[p.RepartitionTopic(n)] = t
		}
	}
	return topics
}

// read lists the topics that a sub-topology reads.
func read(p *graph.Plan, s *graph.Sub) (names []string) {
	for _, n := range s.Sources {
		names = append(names, p.TopicOf(n))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Fit returns the inventory with what a topology's internal topics are to hold, or
// an error that names those that hold something else. ids are the ids of the topics
// that exist: what is known of another topic of the same name does not count. Those
// that do not exist yet are noted, and are to be fitted again once they do.
func (inv *Inventory) Fit(want map[string]Topic, ids map[string]string) (*Inventory, error) {
	next := inv.clone()
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(want)) {
		t, has := want[name], next.Topics[name]
		t.ID = ids[name]
		if has.ID != "" && t.ID == "" {
			// It was deleted, or another instance has just created it, and the brokers
			// do not tell yet: that shows once its id is known.
			continue
		}
		if has.Role != "" && t.ID != "" && (has.ID == "" || has.ID == t.ID) {
			if err := t.fits(name, has); err != nil {
				errs = append(errs, err)
			}
			t.keep(has)
		}
		next.Topics[name] = t
	}
	return next, errors.Join(errs...)
}

// fits returns how what a topic is to hold differs from what it holds.
func (t Topic) fits(name string, has Topic) error {
	switch {
	case has.Format > state.Format:
		return fmt.Errorf("topic %s was written by a newer version of Weir, in format %d, and this one reads formats up to %d: run that "+
			"version, or reset the application", name, has.Format, state.Format)
	case t.Role != has.Role:
		return fmt.Errorf("topic %s is the %s of %s here, and was a %s: give the operator another name, or reset the application", name, t.Role,
			t.Store, has.Role)
	case t.Role == DatabaseLog && (t.Key != has.Key || t.Value != has.Value):
		return fmt.Errorf("the log of the database of %s, topic %s, holds keys as %q and values as %q, and here they are %q and %q: what the "+
			"database does not have yet would be misread; give the operator another name once the former version has written it all, or reset "+
			"the application", t.Store, name, has.Key, has.Value, t.Key, t.Value)
	case t.Role == DatabaseLog:
		return nil
	case t.Role == Changelog:
		if diff := t.descriptor().Mismatch(has.descriptor()); diff != "" {
			return fmt.Errorf("store %s does not fit its changelog %s: %s; give the operator another name, with which it starts empty, or "+
				"reset the application", t.Store, name, diff)
		}
		return nil
	case t.Key != has.Key || t.Value != has.Value:
		return fmt.Errorf("repartition topic %s holds keys as %q and values as %q, and here they are %q and %q: what was not read yet "+
			"would be misread; give the operator another name once the former version has read it all, or reset the application", name, has.Key,
			has.Value, t.Key, t.Value)
	case t.Placed != has.Placed:
		return fmt.Errorf("the keys of repartition topic %s were placed by %s, and are now by %s: their records would not come to where their "+
			"state is; give the operator and the stores behind it another name, or reset the application", name, placedBy(has.Placed),
			placedBy(t.Placed))
	case t.Writers > 0 && t.Writers < has.Writers:
		return fmt.Errorf("repartition topic %s was written by %d tasks, which read %v, and is now by %d, which read %v: its event time "+
			"would wait for those that are no more; give the operator another name once the former version has read it all, or reset the "+
			"application",
			name, has.Writers, has.From, t.Writers, t.From)
	}
	return nil
}

// placedBy describes what places the keys of a topic.
func placedBy(own string) string {
	if own == "" {
		return "their hash"
	}
	return fmt.Sprintf("the partitioner %q", own)
}

// keep takes over what is still true of what a topic held before.
func (t *Topic) keep(has Topic) {
	t.Unused = has.Unused
	if t.Role != Changelog || has.Pieces == nil {
		return
	}
	pieces := maps.Clone(has.Pieces) // those that were left out keep their rows
	maps.Copy(pieces, t.Pieces)
	t.Pieces = pieces
}

// same reports whether two inventories say the same.
func (inv *Inventory) same(other *Inventory) bool {
	return inv != nil && reflect.DeepEqual(inv.Topics, other.Topics) && slices.Equal(inv.Inputs, other.Inputs) &&
		slices.Equal(inv.Matched, other.Matched) &&
		(inv.Inputs == nil) == (other.Inputs == nil)
}

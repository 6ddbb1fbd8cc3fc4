package topics

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// A Match is what the patterns of a plan match.
type Match struct {
	Topics  map[int][]string // by the pattern's node
	Refused map[string]error // topics that match, and cannot be read with the others

	seen  map[string]seen
	found kadm.TopicDetails
}

// Partitions is how many partitions a topic had when it was looked, 0 if it was not there.
func (m *Match) Partitions(topic string) int32 { return int32(len(m.found[topic].Partitions)) }

// seen is what must not change of a topic while it is read.
type seen struct {
	id         kadm.TopicID
	partitions int
}

// Same reports whether two matches lead to the same tasks with the same inputs.
func (m *Match) Same(other *Match) bool { return maps.Equal(m.seen, other.seen) }

// Beside returns the topics that m has and another match lacks: gone are those that the other has and m lacks.
func (m *Match) Beside(other *Match) (added, gone []string) {
	for topic := range m.seen {
		if _, ok := other.seen[topic]; !ok {
			added = append(added, topic)
		}
	}
	for topic := range other.seen {
		if _, ok := m.seen[topic]; !ok {
			gone = append(gone, topic)
		}
	}
	slices.Sort(added)
	slices.Sort(gone)
	return added, gone
}

// Lacks returns a pattern that no topic matches, nil if there is none.
func (m *Match) Lacks(p *graph.Plan) *graph.Node {
	for _, n := range p.Patterns() {
		if len(m.Topics[n.ID]) == 0 {
			return n
		}
	}
	return nil
}

// Match finds what the plan's patterns match now.
func (k *Keeper) Match(ctx context.Context) (*Match, error) {
	found, err := k.Admin.ListTopics(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot list topics: %w", err)
	}
	return k.match(found), nil
}

// Agree is Match for an instance that is about to join its group: members must read the same topics. What they agreed on
// last is in the inventory, and counts as long as it exists, since a broker may know less than another.
func (k *Keeper) Agree(ctx context.Context) (m *Match, err error) {
	found, err := k.Admin.ListTopics(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot list topics: %w", err)
	}
	if err = k.keepInventory(ctx, true); err == nil {
		err = heard(ctx, func() error {
			has, _, _, err := k.Inventory.Read(ctx)
			if err != nil {
				return err
			}
			if err := k.recall(ctx, found, has); err != nil {
				return err
			}
			k.holds, _, err = k.Inventory.Update(ctx, func(has *inventory.Inventory) (*inventory.Inventory, error) {
				m = k.match(found)
				return has.Match(slices.Collect(maps.Keys(m.seen))), nil
			})
			return err
		})
	}
	if denied(err) { // each instance goes by what it finds
		return k.match(found), nil
	}
	return m, err
}

// recall adds to what was found the topics that were agreed on and still exist.
func (k *Keeper) recall(ctx context.Context, found kadm.TopicDetails, has *inventory.Inventory) error {
	if has == nil {
		return nil
	}
	missing := slices.DeleteFunc(slices.Clone(has.Matched), found.Has)
	if len(missing) == 0 {
		return nil
	}
	more, err := k.Admin.ListTopics(ctx, missing...)
	if err != nil {
		return fmt.Errorf("cannot list topics: %w", err)
	}
	for name, d := range more {
		if d.Err == nil {
			found[name] = d
		}
	}
	return nil
}

var errTwice = errors.New("two patterns of the topology match it; it is read by the first")

// match decides which of the topics that were found are read, and by which pattern.
func (k *Keeper) match(found kadm.TopicDetails) *Match {
	m := &Match{Topics: map[int][]string{}, Refused: map[string]error{}, seen: map[string]seen{}, found: found}
	matching := map[*graph.Sub][]kadm.TopicDetail{}
	by := map[string]int{}
	for _, n := range k.Plan.Patterns() {
		for _, d := range found.Sorted() {
			switch _, taken := by[d.Topic]; {
			case d.Err != nil, d.IsInternal, !n.Pattern.Matches(d.Topic), k.Plan.Named(d.Topic) != nil:
			case taken:
				m.Refused[d.Topic] = errTwice
			default:
				by[d.Topic] = n.ID
				s := k.Plan.SubOf(n)
				matching[s] = append(matching[s], d)
			}
		}
	}
	for s, list := range matching {
		room := k.roomOf(s, list, found)
		for _, d := range list {
			if err := room.takes(len(d.Partitions)); err != nil {
				m.Refused[d.Topic] = err
				continue
			}
			m.Topics[by[d.Topic]] = append(m.Topics[by[d.Topic]], d.Topic)
			m.seen[d.Topic] = seen{d.ID, len(d.Partitions)}
		}
	}
	return m
}

package topics

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// Match is the set of topics that a plan's source patterns match.
type Match struct {
	Topics   map[int][]string // by the pattern's node
	Rejected map[string]error // matching topics that were rejected, with the reason

	seen  map[string]topicIdentity
	found kadm.TopicDetails
}

// Partitions returns a topic's partition count at the time of matching, or 0 if it did not exist.
func (m *Match) Partitions(topic string) int32 { return int32(len(m.found[topic].Partitions)) }

// topicIdentity holds the properties of a topic that must not change while it is consumed.
type topicIdentity struct {
	id         kadm.TopicID
	partitions int
}

// Same reports whether two matches lead to the same tasks with the same inputs.
func (m *Match) Same(other *Match) bool { return maps.Equal(m.seen, other.seen) }

// Diff returns the topics that are only in m (added) and only in other (gone).
func (m *Match) Diff(other *Match) (added, gone []string) {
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

// UnmatchedPattern returns a pattern source that matches no topic, or nil.
func (m *Match) UnmatchedPattern(p *graph.Plan) *graph.Node {
	for _, n := range p.Patterns() {
		if len(m.Topics[n.ID]) == 0 {
			return n
		}
	}
	return nil
}

// Match evaluates the plan's patterns against the current topics.
func (k *Manager) Match(ctx context.Context) (*Match, error) {
	found, err := k.Admin.ListTopics(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot list topics: %w", err)
	}
	return k.match(found), nil
}

// Agree is like Match but coordinates through the inventory, so that all group members read the same topics. Previously
// agreed topics are kept as long as they exist, because one broker's topic listing may be stale.
func (k *Manager) Agree(ctx context.Context) (m *Match, err error) {
	found, err := k.Admin.ListTopics(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot list topics: %w", err)
	}
	if err = k.ensureInventoryTopic(ctx, true); err == nil {
		err = retryUnknownTopic(ctx, func() error {
			has, _, _, err := k.Inventory.Read(ctx)
			if err != nil {
				return err
			}
			if err := k.addAgreed(ctx, found, has); err != nil {
				return err
			}
			k.current, _, err = k.Inventory.Update(ctx, func(has *inventory.Inventory) (*inventory.Inventory, error) {
				m = k.match(found)
				return has.Match(slices.AppendSeq(k.agreedByOthers(found, has), maps.Keys(m.seen))), nil
			})
			return err
		})
	}
	if denied(err) { // without an inventory, each instance uses its own listing
		return k.match(found), nil
	}
	return m, err
}

// agreedByOthers returns the agreed topics that still exist, and that only the patterns of another release match. They stay listed
// because this release may yet be refused, and the savepoints of the deployed one need them.
func (k *Manager) agreedByOthers(found kadm.TopicDetails, has *inventory.Inventory) []string {
	if has == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(has.Matched), func(topic string) bool {
		matches := func(n *graph.Node) bool { return n.Pattern.Matches(topic) }
		isOwn := k.Plan.Named(topic) == nil && slices.ContainsFunc(k.Plan.Patterns(), matches)
		return isOwn || !found.Has(topic) || found[topic].Err != nil
	})
}

// addAgreed adds the previously agreed topics that still exist to found.
func (k *Manager) addAgreed(ctx context.Context, found kadm.TopicDetails, has *inventory.Inventory) error {
	if has == nil {
		return nil
	}
	missing := slices.DeleteFunc(slices.Clone(has.Matched), func(name string) bool { return found.Has(name) && found[name].Err == nil })
	if len(missing) == 0 {
		return nil
	}
	more, err := k.Admin.ListTopics(ctx, missing...)
	if err != nil {
		return fmt.Errorf("cannot list topics: %w", err)
	}
	for name, d := range more {
		if client.IsMetadataUnavailable(d.Err) {
			return fmt.Errorf("cannot read the metadata of topic %s: %w", name, d.Err)
		}
		if d.Err == nil {
			found[name] = d
		}
	}
	return nil
}

var errMultiplePatterns = errors.New("the topic matches two source patterns; only the first one reads it; " +
	"change the patterns so that only one matches it")

// match decides which of the topics that were found are read, and by which pattern.
func (k *Manager) match(found kadm.TopicDetails) *Match {
	m := &Match{Topics: map[int][]string{}, Rejected: map[string]error{}, seen: map[string]topicIdentity{}, found: found}
	matching := map[*graph.Sub][]kadm.TopicDetail{}
	by := map[string]int{}
	for _, n := range k.Plan.Patterns() {
		for _, d := range found.Sorted() {
			switch _, taken := by[d.Topic]; {
			case d.Err != nil, d.IsInternal, !n.Pattern.Matches(d.Topic), k.Plan.Named(d.Topic) != nil:
			case taken:
				m.Rejected[d.Topic] = errMultiplePatterns
			default:
				by[d.Topic] = n.ID
				s := k.Plan.SubOf(n)
				matching[s] = append(matching[s], d)
			}
		}
	}
	for s, list := range matching {
		rule := k.partitionRuleFor(s, list, found)
		for _, d := range list {
			if err := rule.check(len(d.Partitions)); err != nil {
				m.Rejected[d.Topic] = err
				continue
			}
			m.Topics[by[d.Topic]] = append(m.Topics[by[d.Topic]], d.Topic)
			m.seen[d.Topic] = topicIdentity{d.ID, len(d.Partitions)}
		}
	}
	return m
}

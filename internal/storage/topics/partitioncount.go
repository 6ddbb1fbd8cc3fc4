package topics

import (
	"cmp"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// partitionRule is the partition count that a sub-topology requires of topics matched by a pattern.
type partitionRule struct {
	exactly int // 0 for any
	store   string
}

// check returns an error if the partition count violates the rule.
func (r partitionRule) check(partitions int) error {
	if r.exactly > 0 && partitions != r.exactly {
		return fmt.Errorf("the topic has %d partitions, but store %s has %d, so they are not co-partitioned; match the "+
			"partition count or add Repartition after the pattern source", partitions, r.store, r.exactly)
	}
	return nil
}

// partitionRuleFor returns the rule for a sub-topology. Stateful ones need co-partitioned inputs: the count comes from
// the existing changelog, then from a named source, then from the majority of the matching topics.
func (k *Manager) partitionRuleFor(s *graph.Sub, matching []kadm.TopicDetail, found kadm.TopicDetails) partitionRule {
	if len(s.Stores) == 0 {
		return partitionRule{}
	}
	r := partitionRule{store: s.Stores[0].Name, exactly: len(found[k.Plan.ChangelogTopic(s.Stores[0])].Partitions)}
	for _, n := range s.Sources {
		if r.exactly == 0 && n.Pattern == nil && !n.ServesEdits() {
			r.exactly = cmp.Or(int(n.Partitions), len(found[k.Plan.TopicOf(n)].Partitions))
		}
	}
	if r.exactly == 0 {
		r.exactly = commonPartitionCount(matching)
	}
	return r
}

// commonPartitionCount returns the most frequent partition count, preferring the largest on a tie.
func commonPartitionCount(topics []kadm.TopicDetail) (n int) {
	count := map[int]int{}
	for _, d := range topics {
		count[len(d.Partitions)]++
	}
	for partitions, c := range count {
		if c > count[n] || c == count[n] && partitions > n {
			n = partitions
		}
	}
	return n
}

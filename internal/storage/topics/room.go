package topics

import (
	"cmp"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// A room is how many partitions a topic must have that a sub-topology is to read besides others.
type room struct {
	exactly int // 0 for any
	store   string
}

// takes returns why a topic with so many partitions cannot be read, nil if it can.
func (r room) takes(partitions int) error {
	if r.exactly > 0 && partitions != r.exactly {
		return fmt.Errorf("it has %d partitions, and the state of %s is kept by %d: equal keys would not meet; give the topic as many, or put "+
			"Repartition behind the pattern", partitions, r.store, r.exactly)
	}
	return nil
}

// roomOf finds out what a sub-topology can take. Where it keeps state, equal keys must be on equal partitions: what has been
// made already decides, else what most of the topics have.
func (k *Keeper) roomOf(s *graph.Sub, matching []kadm.TopicDetail, found kadm.TopicDetails) room {
	if len(s.Stores) == 0 {
		return room{}
	}
	r := room{store: s.Stores[0].Name, exactly: len(found[k.Plan.ChangelogTopic(s.Stores[0])].Partitions)}
	for _, n := range s.Sources {
		if r.exactly == 0 && n.Pattern == nil {
			r.exactly = cmp.Or(int(n.Partitions), len(found[k.Plan.TopicOf(n)].Partitions))
		}
	}
	if r.exactly == 0 {
		r.exactly = usual(matching)
	}
	return r
}

// usual is how many partitions most of the topics have; of several such numbers, the greatest.
func usual(topics []kadm.TopicDetail) (n int) {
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

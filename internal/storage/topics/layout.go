// Package topics knows which topics an application needs, how many partitions
// they must have and how internal ones are configured, and sees to it.
package topics

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// A Layout is how many partitions there are.
type Layout struct {
	Tasks  []int32          // by sub-topology
	Counts map[string]int32 // by topic, internal ones too
	Added  map[string]bool  // topics to read that were not read before, as far as is known
}

// Partitions is the number of partitions of a topic.
func (l *Layout) Partitions(topic string) int32 { return l.Counts[topic] }

// Total is the number of tasks.
func (l *Layout) Total() (n int) {
	for _, t := range l.Tasks {
		n += int(t)
	}
	return n
}

// Lay works the layout out from the partition counts of the application's own
// topics: those of repartition topics follow from what writes them.
func Lay(p *graph.Plan, count func(topic string) int32) (*Layout, error) {
	l := &Layout{Tasks: make([]int32, len(p.Subs)), Counts: map[string]int32{}}
	for _, s := range p.Subs {
		for _, n := range s.Sources {
			if n.Kind == graph.Source {
				l.Counts[n.Topic] = count(n.Topic)
			}
		}
	}
	lay := p.Lay(l.Partitions)
	var errs []error
	for i, s := range p.Subs {
		if l.Tasks[i] = lay.Tasks(s); l.Tasks[i] == 0 {
			errs = append(errs, fmt.Errorf("sub-topology %d has no source with a known number of partitions", i))
			continue
		}
		for _, n := range s.Sources {
			l.Counts[p.TopicOf(n)] = lay.Partitions(n)
		}
		errs = append(errs, lay.Copartitioned(s))
	}
	return l, errors.Join(errs...)
}

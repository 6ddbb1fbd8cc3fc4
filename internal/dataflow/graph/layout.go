package graph

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// A Layout says how many partitions the topics of a plan have.
type Layout struct {
	plan  *Plan
	count func(topic string) int32
}

// Lay returns the layout that follows from the partition counts of the topics
// that the application does not make itself; count is 0 for one that is unknown.
func (p *Plan) Lay(count func(topic string) int32) *Layout { return &Layout{p, count} }

// Tasks is the number of tasks of a sub-topology: as many as its largest source
// has partitions; 0 if one of them is unknown.
func (l *Layout) Tasks(s *Sub) (n int32) {
	for _, source := range s.Sources {
		c := l.Partitions(source)
		if c == 0 {
			return 0
		}
		n = max(n, c)
	}
	return n
}

// Partitions is the number of partitions that a source reads. A repartition topic
// has as many as the user said. If he did not say it, it has as many as the
// topics that it meets in a store, so that equal keys are on equal partitions;
// else as many as there are tasks that write it.
func (l *Layout) Partitions(source *Node) int32 {
	if n := l.fixed(source); n > 0 || source.Kind == Source {
		return n
	}
	if source.Feedback {
		return l.feedbackPartitions(l.plan.SubOf(source))
	}
	written := l.Tasks(l.plan.Writer(source))
	s := l.plan.reader(source.Twin)
	if !s.Meets() || written == 0 {
		return written
	}
	others := int32(0)
	for _, other := range s.Sources {
		if n := l.fixed(other); n > 0 || other.Kind == Source {
			others = max(others, n)
		} else if !other.Feedback {
			written = max(written, l.Tasks(l.plan.Writer(other)))
		}
	}
	if others > 0 {
		return others
	}
	return written
}

// fixed is the number of partitions of a source that does not follow from
// others; 0 if it does, or is unknown.
func (l *Layout) fixed(source *Node) int32 {
	if source.Kind == Source {
		return l.count(source.Topic)
	}
	return cmp.Or(source.Partitions, source.Made)
}

// Meets reports whether records of several sources meet in a store, which then
// has to find equal keys in one place.
func (s *Sub) Meets() bool { return len(s.Stores) > 0 && len(s.Sources) > 1 }

// Copartitioned returns an error if sources which meet at a store do not place
// equal keys on partitions of one number.
func (l *Layout) Copartitioned(s *Sub) error {
	if !s.Meets() {
		return nil
	}
	var list []string
	same := true
	for _, source := range s.Sources {
		n := l.Partitions(source)
		list = append(list, fmt.Sprintf("%s has %d", l.plan.TopicOf(source), n))
		same = same && n == l.Partitions(s.Sources[0]) && source.Partitioner.Base() == s.Sources[0].Partitioner.Base()
	}
	if same {
		return nil
	}
	slices.Sort(list)
	return fmt.Errorf("the topics that meet in store %s must have equal numbers of partitions and one partitioner, or equal keys would not "+
		"meet: %s; put Repartition in front of one", s.Stores[0].Name, strings.Join(list, ", "))
}

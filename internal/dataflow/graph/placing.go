package graph

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// A Placing is a function of the user's that places the records of a topic on its
// partitions.
type Placing struct {
	Name     string // of what places keys: topics that meet have one
	Scatters bool   // it goes by more than the key, so that equal keys may be apart
	By       any    // func(K, int) int or, if it scatters, func(Record[K, V], int) int
}

// Scattered returns what is above n and may have equal keys on several partitions, nil
// if there is nothing: a source, by the partitioner of its topic, or a processor.
func (n *Node) Scattered() *Node {
	list := slices.Clone(n.Parents)
	for i := 0; i < len(list); i++ {
		if p := list[i].Own; list[i].AnyKey || p != nil && p.Scatters {
			return list[i]
		}
		for _, parent := range list[i].Parents {
			if !slices.Contains(list, parent) {
				list = append(list, parent)
			}
		}
	}
	return nil
}

// placedAlike returns an error if topics that meet in a store are placed by functions
// of several names.
func (p *Plan) placedAlike(s *Sub) error {
	if !s.Meets() {
		return nil
	}
	var list []string
	same := true
	for _, n := range s.Sources {
		list = append(list, fmt.Sprintf("%s by %s", p.TopicOf(n), n.placedBy()))
		same = same && n.placedBy() == s.Sources[0].placedBy()
	}
	if same {
		return nil
	}
	slices.Sort(list)
	return fmt.Errorf("the topics that meet here are placed by different partitioners, or equal keys would not meet: %s; let all name the "+
		"same one (PartitionBy), or put Repartition with it in front of the others", strings.Join(list, ", "))
}

// placedBy names the function of the user's that places a topic's keys.
func (n *Node) placedBy() string {
	if n.Own == nil || n.Own.Scatters {
		return "none of the program's own"
	}
	return cmp.Or(n.Own.Name, "one without a name")
}

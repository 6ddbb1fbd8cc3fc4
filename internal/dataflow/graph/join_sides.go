package graph

import (
	"slices"
	"strings"
)

// JoinSides names the nearest sources, repartition topics and stores upstream of the left and the right input of a stream-stream join.
// It returns nil for other nodes.
func (n *Node) JoinSides() (sides []string) {
	if n.Properties().State != Buffer || len(n.Parents) != 2 {
		return nil
	}
	for _, parent := range n.Parents {
		var names []string
		closure([]*Node{parent}, func(up *Node) []*Node {
			switch {
			case up.Kind == Stateful, up.Kind == RepartitionSource, up.Properties().Input == TopicPattern: // the topics of a pattern come and go
				names = append(names, up.Name)
			case up.Kind == Source:
				names = append(names, up.Topic)
			default:
				return up.Parents
			}
			return nil
		})
		slices.Sort(names)
		sides = append(sides, strings.Join(slices.Compact(names), " and "))
	}
	return sides
}

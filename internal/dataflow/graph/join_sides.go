package graph

import (
	"cmp"
	"reflect"
	"regexp"
	"runtime"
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

// JoinBranches tells apart the inputs of a join whose JoinSides are equal. branches lists the operators and named functions that only
// one input has, and first is the input whose own operators were declared first: "left" or "right". Both are empty for other nodes, and if
// the inputs are one stream.
func (n *Node) JoinBranches() (branches []string, first string) {
	if sides := n.JoinSides(); sides == nil || sides[0] != sides[1] || n.Parents[0] == n.Parents[1] {
		return nil, ""
	}
	upstream := func(side int) []*Node { return closure([]*Node{n.Parents[side]}, (*Node).inputs) }
	earliest := [2]int{n.ID, n.ID}
	for side := range earliest {
		var steps []string
		shared := idSet(upstream(1 - side))
		for _, up := range filter(upstream(side), func(up *Node) bool { return !shared[up.ID] }) {
			steps = append(steps, up.Op.Name+"("+strings.Join(up.Functions, ", ")+")")
			earliest[side] = min(earliest[side], up.ID)
		}
		branches = append(branches, cmp.Or(strings.Join(steps, " of "), "the stream itself"))
	}
	switch {
	case max(earliest[0], earliest[1]) == n.ID: // one input has no operator of its own
		return branches, ""
	case earliest[0] < earliest[1]:
		return branches, "left"
	}
	return branches, "right"
}

var functionLiteral = regexp.MustCompile(`\.func\d+`)

// RecordFunction adds a user's function to n.Functions. Function literals are numbered by their position, which identifies nothing.
func (n *Node) RecordFunction(f reflect.Value) {
	if name := runtime.FuncForPC(f.Pointer()).Name(); !functionLiteral.MatchString(name) {
		n.Functions = append(n.Functions, name[strings.LastIndex(name, "/")+1:])
	}
}

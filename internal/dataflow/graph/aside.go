package graph

import (
	"slices"
	"strings"
)

// setAside finds the sources that nobody waits for: those of tables that others only
// look into. Such a table sends them no record, so that there is none for which a
// window or a timer of theirs would have to stay open. What goes by event time, and
// hears of the table's records, does wait for them.
func (p *Plan) setAside() {
	for _, s := range p.Subs {
		part := p.parts(s)
		waited := func(n *Node) bool { return !p.isAside(s, part, n) }
		if !slices.ContainsFunc(s.Sources, waited) {
			continue // tables alone have their own time
		}
		for _, n := range s.Sources {
			n.Aside = !waited(n)
		}
	}
}

// isAside reports whether others look into what a source's records get to, and
// nothing there goes by event time.
func (p *Plan) isAside(s *Sub, part map[*Node]int, source *Node) bool {
	looked := false
	for n := range part {
		looked = looked || n.LooksInto != nil && part[n.LooksInto] == part[source] && part[n] != part[source]
	}
	return looked && p.isTimeless(source, map[*Node]bool{})
}

// isTimeless reports whether nothing that records connect with a source goes by
// event time, here or behind repartition topics.
func (p *Plan) isTimeless(source *Node, seen map[*Node]bool) bool {
	part := p.parts(p.SubOf(source))
	for n, of := range part {
		if of != part[source] || seen[n] {
			continue
		}
		seen[n] = true
		if n.goesByTime() || n.Kind == RepartitionSink && !p.isTimeless(n.Twin, seen) {
			return false
		}
	}
	return true
}

// parts numbers the parts of a sub-topology that records connect.
func (p *Plan) parts(s *Sub) map[*Node]int {
	connected := map[*Node][]*Node{}
	for _, n := range p.Nodes {
		for _, parent := range slices.Concat(n.Parents, n.Shares) {
			if p.SubOf(n) == s && parent != n.LooksInto {
				connected[n], connected[parent] = append(connected[n], parent), append(connected[parent], n)
			}
		}
	}
	part := map[*Node]int{}
	var visit func(n *Node, number int)
	visit = func(n *Node, number int) {
		if _, known := part[n]; known {
			return
		}
		part[n] = number
		for _, other := range connected[n] {
			visit(other, number)
		}
	}
	for i, source := range s.Sources {
		visit(source, i)
	}
	return part
}

// goesByTime reports whether what an operator does with a record depends on how far
// event time has come. Tables are what they are told; rows that expire are there for
// whoever looks until his own time says so.
func (n *Node) goesByTime() bool {
	switch n.Op {
	case "table", "to-table", "count-table", "reduce-table", "aggregate-table":
		return false
	case "count", "reduce", "aggregate":
		return n.Store != nil && (n.Store.Window != "" || n.Store.TTL > 0)
	}
	return n.Kind == Stateful && !strings.Contains(n.Op, "join-foreign")
}

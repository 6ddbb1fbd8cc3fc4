package console

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// Sizes in CSS pixels.
const (
	nodeWidth  = 224
	nodeHeight = 92
	columnGap  = 64
	rowGap     = 14
	margin     = 12
)

// A slot is a place in a column, for a node or for an edge that passes through.
type slot struct {
	node        *node // nil for an edge
	column      int
	y           float64 // center
	left, right []*slot
}

func (s *slot) height() float64 {
	if s.node == nil {
		return 0
	}
	return nodeHeight
}

func (s *slot) x() float64 { return margin + float64(s.column)*(nodeWidth+columnGap) }

// arrange lays the diagram out from left to right, in the manner of Sugiyama.
func (d *diagram) arrange() {
	ranks := d.ranks()
	var columns [][]*slot
	add := func(s *slot) *slot {
		for s.column >= len(columns) {
			columns = append(columns, nil)
		}
		s.y = float64(len(columns[s.column]))
		columns[s.column] = append(columns[s.column], s)
		return s
	}
	slots := make([]*slot, len(d.Nodes))
	for i, n := range d.Nodes {
		slots[i] = add(&slot{node: n, column: ranks[i]})
	}
	routes := make([][]*slot, len(d.Edges))
	for i, e := range d.Edges {
		from, to := slots[e.From], slots[e.To]
		if from.column > to.column {
			from, to = to, from
		}
		routes[i] = []*slot{from}
		for at := from; at.column < to.column; {
			next := to
			if at.column+1 < to.column {
				next = add(&slot{column: at.column + 1})
			}
			at.right, next.left = append(at.right, next), append(next.left, at)
			at, routes[i] = next, append(routes[i], next)
		}
	}
	place(columns)
	top := math.Inf(1)
	for _, s := range slices.Concat(columns...) {
		top = min(top, s.y-s.height()/2)
	}
	for _, s := range slices.Concat(columns...) {
		s.y = math.Round(s.y - top + margin)
		d.Width, d.Height = max(d.Width, s.x()+nodeWidth+margin), max(d.Height, s.y+s.height()/2+margin)
		if s.node != nil {
			s.node.X, s.node.Y = s.x(), s.y-nodeHeight/2
		}
	}
	for i, e := range d.Edges {
		e.Path = path(routes[i], routes[i][0] != slots[e.From])
	}
}

// ranks returns the column of each node. An edge that closes a cycle through a feedback topic points backwards.
func (d *diagram) ranks() []int {
	var order []int // reverse topological
	seen := make([]bool, len(d.Nodes))
	var visit func(n int)
	visit = func(n int) {
		if seen[n] {
			return
		}
		seen[n] = true
		for _, e := range d.Edges {
			if e.From == n {
				visit(e.To)
			}
		}
		order = append(order, n)
	}
	for n := range d.Nodes {
		visit(n)
	}
	position, ranks := make([]int, len(order)), make([]int, len(order))
	for i, n := range order {
		position[n] = i
	}
	for _, n := range slices.Backward(order) {
		for _, e := range d.Edges {
			if e.From == n && position[e.To] < position[n] {
				ranks[e.To] = max(ranks[e.To], ranks[n]+1)
			}
		}
	}
	// Move a node next to its consumers if that shortens its edges, as for a table that is joined late.
	for _, n := range order {
		latest, balance := math.MaxInt, 0
		for _, e := range d.Edges {
			if e.From == n && position[e.To] < position[n] {
				latest, balance = min(latest, ranks[e.To]-1), balance+1
			} else if e.To == n {
				balance--
			}
		}
		if latest != math.MaxInt && balance >= 0 {
			ranks[n] = latest
		}
	}
	return ranks
}

// place moves each slot towards its neighbors, sweeping back and forth. That both untangles and straightens the edges.
func place(columns [][]*slot) {
	spread(columns[0])
	for sweep := range 9 {
		for i := range columns {
			column, neighbors := columns[i], func(s *slot) []*slot { return s.left }
			if sweep%2 == 1 {
				column, neighbors = columns[len(columns)-1-i], func(s *slot) []*slot { return s.right }
			}
			for _, s := range column {
				if list := neighbors(s); len(list) > 0 {
					s.y = 0
					for _, other := range list {
						s.y += other.y / float64(len(list))
					}
				}
			}
			slices.SortStableFunc(column, func(a, b *slot) int { return cmp.Compare(a.y, b.y) })
			spread(column)
		}
	}
}

// spread removes overlaps with the least movement: slots that collide form a block around their mean position.
func spread(column []*slot) {
	type block struct {
		sum   float64 // of the positions that its slots want for the column's first slot
		count int
	}
	offsets := make([]float64, len(column))
	var blocks []block
	for i, s := range column {
		if i > 0 {
			offsets[i] = offsets[i-1] + (column[i-1].height()+s.height())/2 + rowGap
		}
		b := block{s.y - offsets[i], 1}
		for n := len(blocks); n > 0 && blocks[n-1].sum/float64(blocks[n-1].count) > b.sum/float64(b.count); n-- {
			b, blocks = block{b.sum + blocks[n-1].sum, b.count + blocks[n-1].count}, blocks[:n-1]
		}
		blocks = append(blocks, b)
	}
	i := 0
	for _, b := range blocks {
		for range b.count {
			column[i].y = b.sum/float64(b.count) + offsets[i]
			i++
		}
	}
}

// path returns the curve through a route of slots, which is ordered from left to right.
func path(route []*slot, isBackward bool) string {
	type point struct{ x, y float64 }
	var points []point
	for i, s := range route {
		y := s.y
		if isBackward && s.node != nil {
			y += nodeHeight / 4 // clear of the forward edges
		}
		if i > 0 {
			points = append(points, point{s.x(), y})
		}
		if i < len(route)-1 {
			points = append(points, point{s.x() + nodeWidth, y})
		}
	}
	if isBackward {
		slices.Reverse(points)
	}
	var b strings.Builder
	for i, p := range points {
		if i == 0 {
			fmt.Fprintf(&b, "M%g %g", p.x, p.y)
			continue
		}
		middle := (points[i-1].x + p.x) / 2
		fmt.Fprintf(&b, "C%g %g %g %g %g %g", middle, points[i-1].y, middle, p.y, p.x, p.y)
	}
	return b.String()
}

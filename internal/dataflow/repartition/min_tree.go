package repartition

import (
	"math"
	"math/bits"
	"slices"
)

// A minTree is a tournament tree over one value of each row of a table. The number of leaves is a power of two, so that the leftmost of
// equal values is that of the lowest writer.
type minTree struct {
	nodes   []int64
	shift   uint8 // a leaf is the minimum over 1<<shift consecutive writers
	valueOf func(*row) int64
}

// From manyWriters on, writers share leaves and spare queues are limited. Both save memory, but take time for each record.
const (
	manyWriters     = 128
	sharedLeafShift = 4
)

func newMinTree(rows table, valueOf func(*row) int64) minTree {
	t := minTree{valueOf: valueOf}
	if len(rows) >= manyWriters {
		t.shift = sharedLeafShift
	}
	leaves := 1 << bits.Len(uint(max(len(rows)-1, 0)>>t.shift))
	t.nodes = slices.Repeat([]int64{math.MaxInt64}, 2*leaves)
	t.updateAll(rows)
	return t
}

func (t *minTree) updateAll(rows table) {
	for writer := 0; writer < len(rows); writer += 1 << t.shift {
		t.update(rows, int32(writer))
	}
}

// update follows a change of one writer's value.
func (t *minTree) update(rows table, writer int32) {
	leaf := int(writer >> t.shift)
	v := int64(math.MaxInt64)
	var previous *row
	for _, r := range rows[leaf<<t.shift : min((leaf+1)<<t.shift, len(rows))] {
		if r != previous {
			v, previous = min(v, t.valueOf(r)), r
		}
	}
	for node := len(t.nodes)/2 + leaf; node > 0 && t.nodes[node] != v; node /= 2 {
		t.nodes[node] = v
		v = min(v, t.nodes[node^1])
	}
}

func (t *minTree) min() int64 { return t.nodes[1] }

// lowest returns the first writer that has the minimum. The table must not be empty.
func (t *minTree) lowest(rows table) int32 {
	node := 1
	for node < len(t.nodes)/2 {
		node *= 2
		if t.nodes[node] != t.min() {
			node++
		}
	}
	writer := (node - len(t.nodes)/2) << t.shift
	for t.shift > 0 && t.valueOf(rows[writer]) != t.min() {
		writer++
	}
	return int32(writer)
}

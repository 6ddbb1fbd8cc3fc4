package plan

import (
	"slices"

	"github.com/weirstream/weir/streamsql/internal/expr"
)

// In "film JOIN film_category USING (film_id)", three columns always have the same value: that of each table, and the one of USING. Any of
// them can stand for the others in a key.
//
// Common.keys does not use that, because deployed views must keep their keys, and those without one must not get any. It serves only the
// queries that would otherwise be rejected.

// equalColumns holds what a join knows about its equal columns.
type equalColumns struct {
	class []int   // for each logical column, one that stands for all that equal it
	keys  [][]int // like Common.keys
}

// AreEqual reports whether two expressions over the columns of r certainly have equal values, or are both NULL.
func (r Relation) AreEqual(a, b *expr.Expr) bool {
	a, b = r.inline(a), r.inline(b)
	class := classOf(r.From, a)
	return class >= 0 && class == classOf(r.From, b) || IndexOf([]*expr.Expr{a}, b) == 0
}

// classOf returns the class of an expression over the logical columns of n, or -1 if it is no column.
func classOf(n Node, e *expr.Expr) int {
	j, isJoin := n.(*Join)
	switch e = unwidened(e); {
	case e.Op != expr.OpColumn:
		return -1
	case isJoin:
		return j.equal.class[e.Index]
	}
	return e.Index
}

// classify finds the equal columns of a join whose key is known.
func (j *Join) classify() {
	class := make([]int, len(j.types))
	for side, r := range j.sides {
		classes := each(r.Columns, func(e *expr.Expr) int { return classOf(r.From, e) })
		for i, c := range classes {
			class[j.first(side)+i] = j.first(side) + i
			if c >= 0 {
				class[j.first(side)+i] = j.first(side) + slices.Index(classes, c)
			}
		}
	}
	for k := range j.key[Left] {
		left, right := unwidened(j.key[Left][k]), unwidened(j.key[Right][k])
		if j.Kind != InnerJoin || left.Op != expr.OpColumn || right.Op != expr.OpColumn {
			continue
		}
		into, merged := class[left.Index], class[j.first(Right)+right.Index]
		for i := range class {
			if class[i] == merged {
				class[i] = into
			}
		}
	}
	j.equal.class = class
}

// deriveEqualKeys applies the rule for Common.keys to classes: a side keeps its keys if the join compares a whole key of the other.
func (j *Join) deriveEqualKeys() {
	comparesKeyOf := func(side int) bool {
		compared := each(j.key[side], func(e *expr.Expr) int { return classOf(j, j.absolute(side, e)) })
		isLeftOut := func(column int) bool { return !slices.Contains(compared, j.equal.class[j.first(side)+column]) }
		return slices.ContainsFunc(j.sides[side].equalKeys(), func(key []int) bool { return !slices.ContainsFunc(key, isLeftOut) })
	}
	for side, r := range j.sides {
		if j.Kind.Keeps(1-side) || !comparesKeyOf(1-side) {
			continue
		}
		for _, key := range r.equalKeys() {
			j.equal.keys = append(j.equal.keys, each(key, func(i int) int { return j.first(side) + i }))
		}
	}
	j.equal.keys = j.equal.keys[:min(len(j.equal.keys), maxKeys)]
}

// equalKeys is like keys, but lets a column stand for those that equal it.
func (r Relation) equalKeys() (keys [][]int) {
	all, candidates := All(r.From), r.From.Info().keys
	if j, isJoin := r.From.(*Join); isJoin {
		candidates = j.equal.keys
	}
	classes := each(r.Columns, func(e *expr.Expr) int { return classOf(r.From, e) })
	for _, key := range candidates {
		found := []int{}
		for _, e := range all.pick(key) {
			if i := slices.Index(classes, classOf(r.From, e)); !slices.Contains(found, i) {
				found = append(found, i)
			}
		}
		if !slices.Contains(found, -1) {
			keys = append(keys, found)
		}
	}
	return keys
}

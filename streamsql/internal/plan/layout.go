package plan

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/streamsql/internal/expr"
)

// An Input computes the rows and keys that an operator receives. Its expressions refer to the physical rows of From.
type Input struct {
	From         Node
	Filters      []*expr.Expr
	Key          []*expr.Expr
	Columns      []*expr.Expr
	SkipsNullKey bool // a row with a NULL in its key is left out

	Reductions []*Reduction // of the projected row; in View.Output, of the whole rows that the view repartitions

	readsTopic bool // From is a table whose store is not used
}

// Finish completes the plan, and removes the nodes that no materialized view depends on.
func (j *Job) Finish() error {
	for _, v := range j.Views {
		if v.Materialized {
			v.Relation.read(v.Relation.Columns)
		}
	}
	unread := func(n Node) bool { return len(n.Info().readers) == 0 }
	for _, n := range slices.Backward(j.Nodes) {
		if unread(n) {
			continue
		}
		for _, r := range n.Info().readers {
			if err := CheckSize(slices.Concat(r.exprs, r.relation.Filters)...); err != nil {
				return n.Info().At.Errorf("%v", err)
			}
		}
		if err := n.demand(); err != nil {
			return err
		}
	}
	repartitions := map[*Owner]bool{}
	for _, n := range j.Nodes {
		repartitions[n.Info().Owner] = repartitions[n.Info().Owner] || readsRepartition(n)
	}
	j.Nodes = slices.DeleteFunc(j.Nodes, unread)
	named := map[string]int{}
	for _, n := range j.Nodes {
		c := n.Info()
		c.Name, c.slots = c.Owner.Name+"-"+c.role, map[int]int{}
		if named[c.Name]++; named[c.Name] > 1 {
			c.Name = fmt.Sprintf("%s-%d", c.Name, named[c.Name])
		}
		n.arrange()
		c.distinguishInputs()
	}
	distinguishTwins(j.Nodes)
	j.chooseConsistency()
	for _, v := range j.Views {
		if v.Materialized {
			if err := v.arrange(); err != nil {
				return err
			}
		}
		if v.Partitions > 0 && j.Serial {
			return v.At.Errorf("the consistency is %s, so view %s runs in one task; remove the view's option partitions, or, to keep "+
				"several tasks and accept intermediate results, write SET consistency = 'eventual';", j.DescribeConsistency(), v.Name)
		}
		if v.Partitions > 0 && !repartitions[&v.Owner] && v.Delivery != Counted && v.Delivery != Rekeyed {
			return v.At.Errorf("view %s runs in the tasks of its input, so partitions would have no effect; remove the option, and "+
				"give the input more partitions if you need more tasks", v.Name)
		}
	}
	j.findUses()
	if err := j.planEmptyRows(); err != nil {
		return err
	}
	j.planReductions()
	return j.checkBackfills()
}

// read registers a reader of r.From.
func (r *Relation) read(exprs []*expr.Expr) {
	c := r.From.Info()
	c.readers = append(c.readers, reader{r, exprs})
}

// needed returns the logical columns from first to before end that are read, also by more, relative to first.
func (c *Common) needed(first, end int, more ...*expr.Expr) (columns []int) {
	exprs := slices.Clone(more)
	for _, r := range c.readers {
		exprs = append(append(exprs, r.relation.Filters...), r.exprs...)
	}
	for _, i := range columnsOf(exprs...) {
		if first <= i && i < end {
			columns = append(columns, i-first)
		}
	}
	return columns
}

// physical turns an expression over the logical columns of c into one over its physical rows.
func (c *Common) physical(e *expr.Expr) *expr.Expr {
	return mapColumns(e, func(column *expr.Expr) *expr.Expr { return expr.Column(c.slots[column.Index], column.Type) })
}

// input returns an Input with exactly the given columns.
func (r Relation) input(key, columns []*expr.Expr) Input {
	physical := r.From.Info().physical
	return Input{From: r.From, Filters: each(r.Filters, physical), Key: each(key, physical), Columns: each(columns, physical)}
}

// canonicalInput returns an Input that has each distinct column once, ordered by its text. Stored rows therefore keep their layout when
// a query lists its columns in another order.
func (r Relation) canonicalInput(key, columns []*expr.Expr) Input {
	in := r.input(key, columns)
	byText := map[string]*expr.Expr{}
	for _, e := range in.Columns {
		byText[in.format(e)] = e
	}
	in.Columns = each(slices.Sorted(maps.Keys(byText)), func(text string) *expr.Expr { return byText[text] })
	return in
}

// slot returns the position in the rows of in of an expression over the logical columns of in.From.
func (in Input) slot(e *expr.Expr) int { return IndexOf(in.Columns, in.From.Info().physical(e)) }

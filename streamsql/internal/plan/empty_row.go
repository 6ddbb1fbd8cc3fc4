package plan

import (
	"slices"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// An aggregate without GROUP BY has a row for no input. But every job starts with no input, so a query such as count(a) / count(*) would
// stop at its first start, whatever its topic holds. The planner therefore follows the values of that row through the operators downstream,
// and leaves it out if they could make an expression fail. This is in no signature, since a later release can still add the row.

// planEmptyRows sets Aggregate.EmitsEmptyRow and Aggregate.EmptyRowFails.
func (j *Job) planEmptyRows() error {
	for _, n := range j.Nodes {
		if a, ok := n.(*Aggregate); ok && a.width == 0 && len(a.readers) > a.defaults {
			var t trial
			a.EmptyRowFails, t = j.failsOnEmptyRow(a)
			a.EmitsEmptyRow, a.emptyRowIsInvalid = !t.failed, t.alone
			if t.hasResult && !t.alone {
				return a.At.Errorf("view %s would lack its results until this aggregate has input, because a divisor combines it with other "+
					"values, and can be 0 while all are empty; write that divisor as nullif(divisor, 0)", a.EmptyRowFails.Name)
			}
		}
	}
	return nil
}

// An influence says which physical columns of a node depend on an empty row.
type influence struct {
	columns map[int]*expr.Expr // a constant, or nil if the value also depends on other rows
	others  bool               // all columns that are not listed may depend on it too
}

func (f *influence) add(column int, constant *expr.Expr) {
	if _, ok := f.columns[column]; ok { // from another branch of a union
		constant = nil
	}
	f.columns[column] = constant
}

// failsOnEmptyRow returns the first view in which the empty row of a could fail, or nil, and how it fails.
func (j *Job) failsOnEmptyRow(a *Aggregate) (*Owner, trial) {
	reached := map[Node]*influence{a: {columns: map[int]*expr.Expr{}}}
	for i, c := range a.Calls {
		reached[a].add(i, expr.Const(c.emptyResult(), c.Type))
	}
	for _, n := range j.Nodes {
		var t trial
		if out := t.node(n, reached); t.failed {
			return n.Info().Owner, t
		} else if out != nil {
			reached[n] = out
		}
	}
	for _, v := range j.Views {
		var t trial
		if t.input(v.Output, reached[v.Output.From], func(int, *expr.Expr) {}); t.failed {
			return &v.Owner, t
		}
	}
	return nil, trial{}
}

// A trial evaluates expressions as far as an empty row determines them.
type trial struct {
	*influence
	failed bool
	alone  bool // an expression has failed that reads nothing else

	hasResult bool // a divisor also reads other rows, so the query can have a result while the aggregate is empty
}

// node returns the influence on the rows of n, or nil if there is none.
func (t *trial) node(n Node, reached map[Node]*influence) *influence {
	out, first, passes := &influence{columns: map[int]*expr.Expr{}}, 0, false
	join, isJoin := n.(*Join)
	for _, in := range n.Info().Inputs {
		passes = t.input(in, reached[in.From], func(i int, constant *expr.Expr) { out.add(first+i, constant) }) || passes
		if isJoin {
			first += len(in.Columns)
		}
	}
	if !passes {
		return nil
	}
	switch n := n.(type) {
	case *Unnest:
		return t.unnest(n, out)
	case *Join:
		t.influence = out
		t.filters(join.Conditions)
		t.probe(join.Conditions, nil)
	case *Union, *Top, *ClockFilter:
	default:
		return &influence{others: true}
	}
	return out
}

// unnest is like node for a function in FROM, given the influence on its input row. Only the first argument can make such a function fail.
func (t *trial) unnest(n *Unnest, in *influence) *influence {
	if first := in.columns[n.ArgSlots[0]]; first != nil {
		args := make(value.Row, len(n.ArgSlots))
		args[0] = first.Value
		values, err := n.Function.Rows(args)
		if err != nil {
			t.failed, t.alone = true, true
		}
		if len(values) == 0 && n.Kind == InnerJoin {
			return nil
		}
	}
	depends := func(slot int) bool {
		_, listed := in.columns[slot]
		return listed
	}
	out := &influence{columns: map[int]*expr.Expr{}, others: slices.ContainsFunc(n.ArgSlots, depends)}
	for i, slot := range n.KeptSlots {
		if depends(slot) {
			out.add(i, in.columns[slot])
		}
	}
	return out
}

// input reports whether rows under an influence, which may be nil, can pass in. It calls found for the columns that depend on it.
func (t *trial) input(in Input, from *influence, found func(column int, constant *expr.Expr)) bool {
	if t.influence = from; from == nil || !t.filters(in.Filters) {
		return false
	}
	t.probe(in.Filters, slices.Concat(in.Columns, in.Key))
	for i, e := range slices.Concat(in.Columns, in.Key) {
		if constant, depends := t.evaluate(e); depends && i < len(in.Columns) {
			found(i, constant)
		}
	}
	return true
}

// filters reports whether all conditions may hold.
func (t *trial) filters(conditions []*expr.Expr) bool {
	return !slices.ContainsFunc(conditions, func(e *expr.Expr) bool {
		constant, _ := t.evaluate(e)
		return constant != nil && !isTrue(constant.Value)
	})
}

func isTrue(v value.Value) bool { return !v.IsNull() && v.Bool() }

// evaluate reports whether e depends on the empty row, and returns its value if it depends on nothing else.
func (t *trial) evaluate(e *expr.Expr) (constant *expr.Expr, depends bool) {
	isKnown := true
	for _, i := range columnsOf(e) {
		column, listed := t.columns[i]
		depends, isKnown = depends || listed || t.others, isKnown && column != nil
	}
	switch {
	case !depends:
	case isKnown:
		v, err := expr.Compile(mapColumns(e, func(c *expr.Expr) *expr.Expr { return t.columns[c.Index] }))(nil)
		if err == nil {
			return expr.Const(v, e.Type), true
		}
		t.failed, t.alone = true, true
	case e.Op == "case":
		t.branches(e.Args)
	case slices.Contains([]string{"/", "%", "mod", "div"}, e.Op):
		t.evaluate(e.Args[0])
		t.divisor(e.Args[1])
	case e.Op == "ln": // it fails for zero too
		t.divisor(e.Args[0])
	default:
		for _, arg := range e.Args {
			t.evaluate(arg)
		}
	}
	return nil, depends
}

// branches evaluates the arguments of a CASE, apart from the results that cannot be chosen.
func (t *trial) branches(args []*expr.Expr) {
	for ; len(args) > 1; args = args[2:] {
		switch condition, _ := t.evaluate(args[0]); {
		case condition == nil:
			t.evaluate(args[1])
		case isTrue(condition.Value):
			t.evaluate(args[1])
			return
		}
	}
	t.evaluate(args[0])
}

// divisor fails the trial if the empty row could make e zero.
func (t *trial) divisor(e *expr.Expr) {
	constant, depends := t.evaluate(e)
	for e.Op == expr.OpCast {
		e = e.Args[0]
	}
	if constant != nil && isZero(constant) || constant == nil && depends && (e.Op != "nullif" || !isZero(e.Args[1])) {
		t.failed = true
		isKnown := func(column int) bool { return t.columns[column] != nil }
		t.hasResult = t.hasResult || (constant == nil && slices.ContainsFunc(columnsOf(e), isKnown))
	}
}

func isZero(e *expr.Expr) bool {
	zero, err := value.Parse(e.Type, "0")
	return err == nil && e.Op == expr.OpConst && !e.Value.IsNull() && value.Compare(e.Value, zero) == 0
}

package plan

import (
	"slices"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// A file is planned without its database, and text stands for every type that the dialect lacks. Whether a query then has the database's
// result depends on what it does with such a column. So the plan lists that, and the start compares the list with the catalog.

// A Use is an operation on the values of a captured column.
type Use struct {
	At     Position
	Owner  string
	Op     string     // that of an expression, the name of an aggregate or of a function in FROM, or one of the constants below
	Result value.Kind // of an expression

	// See Origin.
	Derivation         Derivation
	IsCast, IsCollated bool

	// The other operands.
	Constants []string
	Peers     []Origin
	HasOthers bool // one is neither a constant nor a captured column
}

// A ZoneUse is an operation on captured values that the database would compute in the time zone of its session.
type ZoneUse struct {
	At    Position
	Owner string
	Op    string
	Needs expr.ZoneUse
}

// The operations that are not expressions.
const (
	Selected = "$selected" // by a materialized view
	Grouped  = "$grouped"
	Sorted   = "$sorted"
)

// A useFinder records the uses of one node or view.
type useFinder struct {
	at        Position
	owner     *Owner
	statesUTC bool
}

// findUses sets the uses of captured tables, and View.Origins, in a finished plan.
func (j *Job) findUses() {
	if len(j.Captured) == 0 {
		return
	}
	for _, n := range j.Nodes {
		n.Info().origins = columnOrigins(n)
		useFinder{n.Info().At, n.Info().Owner, j.StatesUTC}.node(n)
	}
	for _, v := range j.Views {
		if f := (useFinder{v.At, &v.Owner, j.StatesUTC}); v.Materialized {
			v.Origins = each(v.Relation.origins(v.Relation.Columns), unchanged)
			f.input(&v.Relation)
			f.apply(Selected, v.Relation.From, v.Relation.Columns...)
		}
	}
}

func (f useFinder) node(node Node) {
	if a, ok := node.(*Aggregate); ok {
		f.aggregate(a)
		return
	}
	for _, in := range inputsOf(node) {
		f.input(in)
	}
	order := func(in Relation, partition []*expr.Expr, keys []SortKey) {
		f.group(in, partition)
		before := in.origins(partition)
		for _, key := range keys {
			origins := originsOf(in.From, key.Expr)
			f.record(Use{Op: Sorted}, undetermined(origins, before))
			before = append(before, origins)
		}
	}
	switch n := node.(type) {
	case *Table:
		f.expressions(n, each(n.Generated, func(g Generated) *expr.Expr { return g.Expr }))
	case *Top:
		order(n.in, n.partition, n.Order)
	case *Over:
		order(n.in, n.partition, n.Order)
		for _, c := range n.Calls {
			if c.Aggregate != nil {
				f.apply(c.Aggregate.Name, n.in.From, c.Args...)
			}
		}
	case *Unnest:
		f.apply(n.Function.Name, n.in.From, n.args...)
	case *Union:
		f.union(n)
	case *ClockFilter:
		for _, c := range n.Conditions {
			f.recordZone("-", c.ZoneUse, originsOf(n.in.From, c.Time))
		}
	case *Join:
		if t, ok := n.sides[Right].From.(*Table); ok && n.Method == AsOf {
			t.AsOfJoins = append(t.AsOfJoins, n)
		}
		f.expressions(n, n.conditions)
		for k, left := range n.key[Left] {
			f.operation(&expr.Expr{Op: "=", Args: []*expr.Expr{left, n.absolute(Right, n.key[Right][k])}}, n)
		}
	}
}

func (f useFinder) aggregate(a *Aggregate) {
	f.expressions(a.in.From, slices.Concat(a.in.Filters, a.group))
	f.group(a.in, a.group)
	for _, i := range a.needed(a.width, len(a.types)) {
		c := a.calls[i]
		if c.IsOnlyValue {
			continue
		}
		f.expressions(a.in.From, []*expr.Expr{c.Arg})
		f.apply(c.Name, a.in.From, c.Arg)
		if c.Distinct {
			f.apply(Grouped, a.in.From, c.Arg)
		}
	}
}

func (f useFinder) group(in Relation, keys []*expr.Expr) {
	all := in.origins(keys)
	for i, origins := range all {
		f.record(Use{Op: Grouped}, undetermined(origins, slices.Concat(all[:i], all[i+1:])))
	}
}

// undetermined omits the origins whose table has its whole primary key among other keys, so that they decide nothing.
func undetermined(origins []Origin, keys [][]Origin) []Origin {
	return slices.DeleteFunc(slices.Clone(origins), func(o Origin) bool {
		isMissing := func(column int) bool {
			isColumn := func(key []Origin) bool { return slices.Equal(key, []Origin{{Table: o.Table, Column: column}}) }
			return column == o.Column || !slices.ContainsFunc(keys, isColumn)
		}
		return !slices.ContainsFunc(o.Table.PrimaryKey, isMissing)
	})
}

// union records each column like a coalesce of its branches.
func (f useFinder) union(u *Union) {
	for _, column := range u.needed(0, len(u.types)) {
		operands := each(u.branches, func(b Relation) *expr.Expr { return b.Columns[column] })
		origins := each(u.branches, func(b Relation) []Origin { return originsOf(b.From, b.Columns[column]) })
		f.operands(&expr.Expr{Op: "coalesce", Args: operands}, origins)
	}
}

// input records what is evaluated on the rows of a relation.
func (f useFinder) input(in *Relation) {
	f.expressions(in.From, in.Filters)
	for _, r := range in.From.Info().readers {
		if r.relation == in {
			f.expressions(in.From, r.exprs)
		}
	}
}

func (f useFinder) expressions(from Node, exprs []*expr.Expr) {
	for _, e := range exprs {
		if operands := e.LocalOperands(); operands != nil {
			f.expressions(from, operands)
			continue
		}
		switch needs := e.ZoneUse(); {
		case needs == 0:
		case e.Op == expr.OpConst: // it stands in a query of all tables upstream
			f.recordZone(e.Op, needs, slices.Concat(from.Info().origins...))
		default:
			f.recordZone(e.Op, needs, originsOf(from, e))
		}
		f.operation(e, from)
		f.expressions(from, e.Args)
	}
}

func (f useFinder) recordZone(op string, needs expr.ZoneUse, origins []Origin) {
	if needs == 0 || f.statesUTC {
		return
	}
	use := ZoneUse{f.at, f.owner.Name, op, needs}
	for _, o := range origins {
		if !slices.Contains(o.Table.ZoneUses, use) {
			o.Table.ZoneUses = append(o.Table.ZoneUses, use)
		}
	}
}

// operation records the uses of the direct operands of e.
func (f useFinder) operation(e *expr.Expr, from Node) {
	f.operands(e, Relation{From: from}.origins(e.Args))
}

func (f useFinder) operands(e *expr.Expr, origins [][]Origin) {
	for i := range e.Args {
		if len(origins[i]) == 0 {
			continue
		}
		use := Use{Op: e.Op, Result: e.Type.Kind}
		if e.SortsBy(i) {
			use.Op = Sorted
		}
		for k, other := range e.Args {
			use.IsCollated = use.IsCollated || (use.Op != Sorted && isCollated(other, origins[k]))
			switch {
			case k == i, other.Op == expr.OpConst && other.Value.IsNull():
			case use.Op == Sorted, e.Op == "case" && !passesOn(e, k): // it never meets the operand
			case other.Op == expr.OpConst:
				use.Constants = append(use.Constants, other.Value.String())
			default:
				peers := unchanged(origins[k])
				use.Peers, use.HasOthers = merged(use.Peers, peers), use.HasOthers || len(peers) == 0
			}
		}
		f.record(use, origins[i])
	}
}

func (f useFinder) apply(op string, from Node, operands ...*expr.Expr) {
	for _, e := range operands {
		f.record(Use{Op: op}, originsOf(from, e))
	}
}

// record leaves out the origins that neither have a type that the dialect may lack, nor give the operand its collation.
func (f useFinder) record(use Use, origins []Origin) {
	use.IsCollated = use.IsCollated || slices.ContainsFunc(origins, func(o Origin) bool { return o.IsCollated })
	inheritsCollation := slices.ContainsFunc(origins, func(o Origin) bool { return o.Derivation <= FromText })
	for _, o := range origins {
		if o.Derivation == Computed || (o.Derivation == NewText && inheritsCollation) {
			continue
		}
		if o.Table.Uses == nil {
			o.Table.Uses = map[int][]Use{}
		}
		use.At, use.Owner, use.Derivation, use.IsCast = f.at, f.owner.Name, o.Derivation, o.IsCast
		o.Table.Uses[o.Column] = append(o.Table.Uses[o.Column], use)
	}
}

// IsRead reports whether a view or a generated column depends on a column.
func (t *Table) IsRead(column int) bool {
	generated := each(t.Generated, func(g Generated) *expr.Expr { return g.Expr })
	return len(t.readers) > 0 && len(t.needed(column, column+1, generated...)) > 0
}

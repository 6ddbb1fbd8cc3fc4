package operator

import (
	"iter"
	"slices"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// A Projection evaluates a [plan.Input]. It is safe for concurrent use.
type Projection struct {
	filters      conditions
	key, columns []column
	reductions   reductions
	room         int // the spare capacity of a projected row
	keepsRows    bool
	keepsOrder   bool // the columns are the first of the input row
	skipsNullKey bool
	owner        *plan.Owner
}

// NewProjection compiles in. If its Columns are nil, rows stay as they are.
func NewProjection(in plan.Input, owner *plan.Owner) *Projection {
	p := &Projection{
		filters: compile(in.Filters), key: columnsOf(in.Key), columns: columnsOf(in.Columns), reductions: reductionsOf(in),
		keepsRows: in.Columns == nil, keepsOrder: true, skipsNullKey: in.SkipsNullKey, owner: owner,
	}
	for i, c := range p.columns {
		p.keepsOrder = p.keepsOrder && c.eval == nil && c.slot == i
	}
	return p
}

// A column is computed by eval or, if that is nil, copied from a slot of the input row.
type column struct {
	eval expr.Eval
	slot int
}

func columnsOf(exprs []*expr.Expr) []column {
	columns := make([]column, len(exprs))
	for i, e := range exprs {
		if e.Op == expr.OpColumn {
			columns[i].slot = e.Index
		} else {
			columns[i].eval = expr.Compile(e)
		}
	}
	return columns
}

func compile(exprs []*expr.Expr) []expr.Eval {
	evals := make([]expr.Eval, len(exprs))
	for i, e := range exprs {
		evals[i] = expr.Compile(e)
	}
	return evals
}

type conditions []expr.Eval

func (all conditions) hold(row value.Row) (bool, error) {
	for _, condition := range all {
		if v, err := condition(row); err != nil || v.IsNull() || !v.Bool() {
			return false, err
		}
	}
	return true, nil
}

func appendValues(dst value.Row, columns []column, row value.Row) (value.Row, error) {
	for _, c := range columns {
		if c.eval == nil {
			dst = append(dst, row[c.slot])
			continue
		}
		v, err := c.eval(row)
		if err != nil {
			return nil, err
		}
		dst = append(dst, v)
	}
	return dst, nil
}

// failure adds the view and its position to the error of a row. The dead letter of a computed row has no value, so its error shows the row.
func failure(owner *plan.Owner, row value.Row, err error) error {
	switch {
	case err == nil:
		return nil
	case owner.Policy.DeadLetters != "":
		text, _ := row.MarshalJSON()
		return owner.At.Errorf("view %s: %v; the input row is %.1000s", owner.Name, err, text)
	case owner.Policy.Skip:
		return owner.At.Errorf("view %s: %v", owner.Name, err)
	}
	// The job never reaches a correction of the row. Another expression may need a backfill, which a row in a repartition topic prevents.
	return owner.At.Errorf("view %s: %v; to continue without this row, give the view the option dead_letters = 'topic' or on_error = "+
		"'skip', and start the job before you change the query. The option is also needed if the source has corrected the row, "+
		"because the job must get past the failing row to read the correction", owner.Name, err)
}

// apply returns the projection of a row and its key. The row is nil if it is filtered out or fails.
func (p *Projection) apply(row value.Row) (value.Row, string, error) {
	if row == nil {
		return nil, "", nil
	}
	if ok, err := p.filters.hold(row); !ok {
		return nil, "", failure(p.owner, row, err)
	}
	key, err := appendValues(make(value.Row, 0, 4), p.key, row)
	if err != nil || (p.skipsNullKey && slices.ContainsFunc(key, value.Value.IsNull)) {
		return nil, "", failure(p.owner, row, err)
	}
	out := row
	if isSame := p.keepsRows || (p.keepsOrder && len(row) == len(p.columns)); !isSame {
		if out, err = appendValues(make(value.Row, 0, len(p.columns)+p.room), p.columns, row); err != nil {
			return nil, keyText(key), failure(p.owner, row, err)
		}
	}
	if len(p.reductions) > 0 {
		out = p.reductions.apply(out, key)
	}
	return out, keyText(key), nil
}

func keyText(key value.Row) string {
	if len(key) == 0 {
		return "[]"
	}
	return string(value.AppendKey(make([]byte, 0, 64), key))
}

// Insertion projects a change of an append-only relation.
func (p *Projection) Insertion(c Change) (Change, error) {
	row, key, err := p.apply(c.New)
	return Change{New: row, Key: key}, err
}

// Changes projects any change. An update that moves a row to another key becomes a retraction and an insertion.
func (p *Projection) Changes(c Change) iter.Seq[Change] {
	before, after := c.Old, c.New
	return func(yield func(Change) bool) {
		before, oldKey, _ := p.apply(before) // a failure was reported when the row was inserted
		after, key, err := p.apply(after)
		if before != nil && (after == nil || oldKey != key) {
			if !yield(Change{Old: before, Key: oldKey}) {
				return
			}
			before = nil
		}
		if out := (Change{Old: before, New: after, Key: key, Err: err}); err != nil || out.HasEffect() {
			yield(out)
		}
	}
}

// Upserts projects only the new row of a change, for a table that has the old one. A result without a row deletes that. Unlike
// Changes, it does not assume that the old row was projected by the same expressions.
func (p *Projection) Upserts(c Change) iter.Seq[Change] {
	after := c.New
	return func(yield func(Change) bool) {
		if row, _, err := p.apply(after); yield(Change{New: row}) && err != nil {
			yield(Change{Err: err})
		}
	}
}

package bind

import (
	"slices"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// A query that groups by the primary key of a table can select its other columns. They do not become keys too, because an update would then
// move a row to another group, and the view would have another key than its author has named. Each becomes an aggregate instead.

// addDependents records the columns of s that have one value per group, and returns calls with those that compute them. The plan omits the
// ones that nothing reads. first is the column of the first call.
func (s *scope) addDependents(g *grouping, first int, calls []plan.Call) (_ []plan.Call, err error) {
	keyOf := func(c column) int {
		return slices.IndexFunc(g.keys, func(key *expr.Expr) bool { return s.relation.AreEqual(key, s.reference(c.index)) })
	}
	hasKey, lacksPart := map[string]bool{}, map[string]bool{}
	for _, c := range s.columns {
		if c.inKey {
			hasKey[c.table], lacksPart[c.table] = true, lacksPart[c.table] || keyOf(c) < 0
		}
	}
	g.dependents = map[int]*expr.Expr{}
	for _, c := range s.columns {
		switch e, key := s.reference(c.index), keyOf(c); {
		case key >= 0:
			g.dependents[c.index], err = expr.Cast(expr.Column(key, g.keys[key].Type), e.Type)
		case hasKey[c.table] && !lacksPart[c.table]:
			var call plan.Call
			call, g.dependents[c.index], err = onlyValue(e, first+len(calls))
			calls = append(calls, call)
		}
		if err != nil {
			return nil, err
		}
	}
	return calls, nil
}

// onlyValue returns max(e::text), and the expression that converts it back from a column. Unlike max(e), that exists for every type, and
// follows an update to an equal value, as from 1.0 to 1.00.
func onlyValue(e *expr.Expr, column int) (call plan.Call, result *expr.Expr, err error) {
	text := value.Type{Kind: value.Text}
	call.IsOnlyValue = true
	if call.Arg, err = expr.Cast(e, text); err != nil {
		return call, nil, err
	}
	if call.Aggregate, err = expr.NewAggregate("max", text); err != nil {
		return call, nil, err
	}
	result, err = expr.Cast(expr.Column(column, text), e.Type)
	return call, result, err
}

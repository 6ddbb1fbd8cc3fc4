package plan

import (
	"slices"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// Any function can reject a zero or a NULL, as in split_part(k, ',', n), and nothing is known about those written in Go. So expressions
// that also read other rows are tried on a sample of those.

// probe fails the trial if one of some filters, or of the expressions behind them, fails only with the values of the empty row.
func (t *trial) probe(filters, exprs []*expr.Expr) {
	for i, e := range slices.Concat(filters, exprs) {
		if !slices.ContainsFunc(columnsOf(e), func(column int) bool { return t.columns[column] != nil }) {
			continue
		}
		v, err := onSample(e, t.columns)
		if err != nil {
			_, err = onSample(e, nil)
			t.failed = t.failed || err == nil
		} else if i < len(filters) && !isTrue(v) {
			return
		}
	}
}

// onSample evaluates e with a sample in each column that is not known.
func onSample(e *expr.Expr, known map[int]*expr.Expr) (value.Value, error) {
	return expr.Compile(mapColumns(e, func(column *expr.Expr) *expr.Expr {
		if constant := known[column.Index]; constant != nil {
			return constant
		}
		return expr.Const(sampleOf(column.Type), column.Type)
	}))(nil)
}

// sampleOf returns a value that most functions accept, or NULL.
func sampleOf(t value.Type) value.Value {
	for _, text := range []string{"1", "2000-01-01"} {
		if v, err := value.Parse(t, text); err == nil {
			return v
		}
	}
	return value.Value{}
}

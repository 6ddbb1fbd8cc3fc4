package expr

import (
	"sync"

	"github.com/weirstream/weir/streamsql/internal/value"
)

// A function in FROM repeats the columns of a parent row for each of its elements. A *part* is an expression that reads one such column
// of type text or jsonb, and nothing else, as doc->>'shop' does. It takes time in proportion to the document, so it is computed once for
// all elements. It also accepts a value that Reducer has replaced.

// CanHaveParts reports whether the values of a type can be large.
func CanHaveParts(t value.Type) bool { return t.Kind == value.Text || t.Kind == value.JSONB }

// OnlyColumn returns the column that e reads, or nil if it reads none or several.
func (e *Expr) OnlyColumn() (only *Expr) {
	hasOthers := false
	e.Rewrite(func(sub *Expr) *Expr {
		if sub.Op == OpColumn {
			hasOthers = hasOthers || (only != nil && only.Index != sub.Index)
			only = sub
		}
		return nil
	})
	if hasOthers {
		return nil
	}
	return only
}

// AsPart marks an expression with one column as a part. That changes neither its results nor its Format.
func (e *Expr) AsPart() *Expr {
	part := *e
	part.isPart = true
	return &part
}

// OnFirstColumn returns an expression with one column as it would read if that column were the first.
func (e *Expr) OnFirstColumn() *Expr {
	return e.Rewrite(func(sub *Expr) *Expr {
		if sub.Op == OpColumn {
			return Column(0, sub.Type)
		}
		return nil
	})
}

// compilePart returns the function that computes e from the whole value of its column, or from a reduced one.
func compilePart(e *Expr) Eval {
	plain, column := *e, e.OnlyColumn()
	plain.isPart = false
	fromWhole, fromReduced := Compile(&plain), readerOf(plain.OnFirstColumn())
	return func(row value.Row) (value.Value, error) {
		if v := row[column.Index]; isReduced(v, column.Type) {
			return fromReduced(v)
		}
		return fromWhole(row)
	}
}

// minRemembered is the length of a value from which computing a result again takes longer than remembering it.
const minRemembered = 128

// recentResults holds two results, because the old and new rows of an update alternate.
type recentResults [2]struct {
	input, result value.Value
	err           error
}

// remembering avoids calls of an Eval that reads only one column. All tasks share it, and each passes the elements of a parent in one
// go, so a pool gives each its own recent results without a lock.
func remembering(column int, eval Eval) Eval {
	pool := &sync.Pool{New: func() any { return new(recentResults) }}
	return func(row value.Row) (value.Value, error) {
		input := row[column]
		if len(input.Text()) < minRemembered {
			return eval(row)
		}
		recent := pool.Get().(*recentResults)
		defer pool.Put(recent)
		if recent[0].input != input {
			recent[0], recent[1] = recent[1], recent[0]
		}
		last := &recent[0]
		if last.input != input {
			last.result, last.err = eval(row)
			last.input = input
		}
		return last.result, last.err
	}
}

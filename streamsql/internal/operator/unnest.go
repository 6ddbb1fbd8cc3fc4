package operator

import (
	"iter"

	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// Unnest returns the function that repeats a row for each row of a set-returning function. It pairs the old and new rows of an update by
// their ordinality, and leaves out those that stay the same.
func Unnest(n *plan.Unnest) func(Change) iter.Seq[Change] {
	return func(c Change) iter.Seq[Change] {
		before, after := c.Old, c.New
		return func(yield func(Change) bool) {
			was, _ := unnest(n, before) // a failure was reported when the row was inserted
			is, err := unnest(n, after)
			for i := range max(was.count, is.count) {
				if out := (Change{Old: was.row(n, i), New: is.row(n, i)}); out.HasEffect() && !yield(out) {
					return
				}
			}
			if err != nil {
				yield(Change{Err: failure(n.Owner, after, err)})
			}
		}
	}
}

// unnested is the result of the function for one row.
type unnested struct {
	input  value.Row
	values []value.Value // none for the unmatched row of a left join
	count  int
}

func unnest(n *plan.Unnest, row value.Row) (unnested, error) {
	if row == nil {
		return unnested{}, nil
	}
	args := make(value.Row, len(n.ArgSlots))
	for i, slot := range n.ArgSlots {
		args[i] = row[slot]
	}
	values, err := n.Function.Rows(args)
	if err == nil && len(values) == 0 && n.Kind == plan.LeftJoin {
		return unnested{input: row, count: 1}, nil
	}
	return unnested{row, values, len(values) / len(n.Function.Columns)}, err
}

// row returns physical row i, or nil if there are fewer.
func (u unnested) row(n *plan.Unnest, i int) value.Row {
	if i >= u.count {
		return nil
	}
	row := make(value.Row, 0, len(n.KeptSlots)+len(n.Results))
	for _, slot := range n.KeptSlots {
		row = append(row, u.input[slot])
	}
	for _, column := range n.Results {
		switch width := len(n.Function.Columns); {
		case len(u.values) == 0:
			row = append(row, value.Value{})
		case column == width:
			row = append(row, value.NewBigInt(int64(i+1)))
		default:
			row = append(row, u.values[i*width+column])
		}
	}
	return row
}

package database

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// A roundingCheck finds the captured values that the declarations of a table would round, as after a migration to a greater scale.
type roundingCheck struct {
	table   *plan.Table
	columns []int
	decoder *value.Decoder // reads those columns with all their digits
}

func newRoundingCheck(t *plan.Table) *roundingCheck {
	r, columns := &roundingCheck{table: t}, make([]value.Column, len(t.Columns))
	for i, c := range t.Columns {
		isChecked := c.Type.Precision > 0 && !c.Generated && t.IsRead(i)
		columns[i] = value.Column{Name: c.Name, Quoted: c.Quoted, Type: value.Type{Kind: value.Numeric}, Generated: !isChecked}
		if isChecked {
			r.columns = append(r.columns, i)
		}
	}
	r.decoder = value.NewDecoder(columns)
	return r
}

// find returns the columns that would round a value of the records.
func (r *roundingCheck) find(records []*kgo.Record) (found []int) {
	for _, record := range records {
		if len(r.columns) == 0 || record.Topic != r.table.Topic || record.Value == nil {
			continue
		}
		row, err := r.decoder.Decode(record.Value)
		if err != nil { // it follows the table's error policy
			continue
		}
		for _, i := range r.columns {
			v, scale := row[i], r.table.Columns[i].Type.Scale
			if !v.IsNull() && value.Compare(v, value.Round(v, scale, value.HalfUp)) != 0 && !slices.Contains(found, i) {
				found = append(found, i)
			}
		}
	}
	return found
}

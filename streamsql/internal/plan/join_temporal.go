package plan

import (
	"slices"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// ForSystemTime makes j a temporal join, whose right side must be all of a Table. asOf is a column of the left side, or nil for
// processing time. It must be called before On.
func (j *Join) ForSystemTime(asOf *expr.Expr) {
	if j.Method, j.asOf = AsOf, asOf; asOf == nil {
		j.Method = Lookup
	}
}

func (j *Join) isTemporal() bool { return j.Method == AsOf || j.Method == Lookup }

func (j *Join) sealTemporal() error {
	left, table := j.sides[Left], j.sides[Right].From.(*Table)
	switch {
	case !left.AppendOnly():
		return j.At.Errorf("FOR SYSTEM_TIME needs append-only rows on its left, because the update or deletion of a left row could look up " +
			"another version of the right row than its insertion did; use a plain JOIN")
	case table.AppendOnly:
		return j.At.Errorf("FOR SYSTEM_TIME looks rows up by key; give table %s a PRIMARY KEY, or use a plain JOIN", table.Owner.Name)
	case j.Method == Lookup && table.Topic == "":
		return j.At.Errorf("AS OF proctime() needs a table that reads a topic, but the Go program supplies the rows of table %s; "+
			"use a plain JOIN", table.Owner.Name)
	case j.Method == Lookup && table.Captured.IsSet():
		return j.At.Errorf("AS OF proctime() would miss the rows of table %s that the job has yet to copy from its database, and never "+
			"revises a result; use a plain JOIN", table.Owner.Name)
	case j.Method == Lookup && table.IsRekeyed():
		return j.At.Errorf("AS OF proctime() cannot read table %s, because a change of its key schema can move a key to another "+
			"partition, and the lookup could then return an outdated row; use AS OF an event time or a plain JOIN", table.Owner.Name)
	case j.Method == Lookup && slices.ContainsFunc(table.Metadata, func(m Metadata) bool { return m.Function != KafkaKey }):
		return j.At.Errorf("AS OF proctime() keeps only keys and values, but table %s reads a header, timestamp, partition or offset; "+
			"remove that column, or use AS OF an event time or a plain JOIN", table.Owner.Name)
	case j.Method == AsOf && !table.watermarked:
		return j.At.Errorf("table %s does not say from when a row is valid; give it a WATERMARK, or use AS OF proctime()", table.Owner.Name)
	case j.Method == AsOf:
		if c, ok := left.clock(left.inline(j.asOf)); !ok || c.min != 0 || c.max != 0 {
			return j.At.Errorf("AS OF needs the event time of the rows on the join's left side; use the WATERMARK column of the first table on " +
				"that side, or proctime()")
		}
	}
	for _, column := range table.PrimaryKey {
		var operands [2]*expr.Expr
		if !slices.ContainsFunc(j.conditions, func(c *expr.Expr) (ok bool) {
			operands, ok = j.equality(c)
			return ok && unwidened(operands[Right]).Op == expr.OpColumn && unwidened(operands[Right]).Index == column
		}) {
			return j.At.Errorf("FOR SYSTEM_TIME looks rows up by their whole primary key; compare %s.%s with a value of its type in ON",
				table.Owner.Name, table.Columns[column].Name)
		}
		j.key[Left], j.key[Right] = append(j.key[Left], operands[Left]), append(j.key[Right], unwidened(operands[Right]))
	}
	j.AppendOnly, j.watermarked = true, left.From.Info().watermarked
	j.inheritClocks(Left, 0, 0)
	return nil
}

// versionTime returns the time column of one side of an as-of join.
func (j *Join) versionTime(side int) *expr.Expr {
	r := j.sides[side]
	if side == Left {
		return r.inline(j.asOf)
	}
	return r.Columns[r.From.(*Table).TimeColumn]
}

// TimeSlot returns the position of the event time in the rows of one side of an as-of join.
func (j *Join) TimeSlot(side int) int { return j.Inputs[side].slot(j.versionTime(side)) }

// unwidened removes a cast that changes neither the number nor its text as a key.
func unwidened(e *expr.Expr) *expr.Expr {
	if e.Op == expr.OpCast && (e.Type == value.Type{Kind: value.BigInt} || e.Type == value.Type{Kind: value.Numeric}) {
		if from := e.Args[0].Type.Kind; from == value.Int || from == value.BigInt {
			return e.Args[0]
		}
	}
	return e
}

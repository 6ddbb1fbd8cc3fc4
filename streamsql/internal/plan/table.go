package plan

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/streamsql/internal/value"
)

// A Table is a source. Its rows have all declared columns, in order.
type Table struct {
	Common
	Topic      string // empty if a Go program supplies the rows
	Columns    []value.Column
	PrimaryKey []int // nil if the table is append-only
	TimeColumn int   // -1 without a watermark

	Delay, Idle, MaxAhead time.Duration // of the watermark
	History               time.Duration // for which an as-of join keeps versions
}

// Complete derives the table's properties from its fields.
func (t *Table) Complete() {
	t.role, t.AppendOnly, t.watermarked = "rows", t.PrimaryKey == nil, t.TimeColumn >= 0
	t.types = each(t.Columns, func(c value.Column) value.Type { return c.Type })
	if t.AppendOnly && t.watermarked {
		t.clocks = map[int]clock{t.TimeColumn: {step: 1}}
	}
}

func (t *Table) demand() error { return nil }

func (t *Table) arrange() {
	var columns []string
	for i := range t.Columns {
		t.slots[i], columns = i, append(columns, t.columnText(i))
	}
	t.Signature = t.origin()
	if !t.AppendOnly {
		t.keys = [][]int{t.PrimaryKey}
		t.Signature = fmt.Sprintf("unbounded table (%s) from %s", strings.Join(columns, ", "), t.Signature)
	}
}

func (t *Table) origin() string {
	if t.Topic == "" {
		return "input " + t.Owner.Name
	}
	return "topic " + t.Topic
}

func (t *Table) columnText(i int) string {
	return fmt.Sprintf("%q %s", t.Columns[i].Name, t.Columns[i].Type)
}

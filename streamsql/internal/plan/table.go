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
	Topic      string        // empty if a Go program supplies the rows
	Captured   DatabaseTable // from which the job fills the topic
	Excluded   []string      // columns of Captured that the topic omits; nil without the option
	Columns    []value.Column
	PrimaryKey []int // nil if the table is append-only
	TimeColumn int   // -1 without a watermark

	Encoding
	Generated []Generated
	Metadata  []Metadata // that the generated columns read

	Delay, Idle, MaxAhead time.Duration // of the watermark
	History               time.Duration // for which an as-of join keeps versions
	AdvanceWhenIdle       bool
	Late                  string // the topic for rows behind the watermark, if any

	// Set by Job.Finish, for a captured table.
	Uses      map[int][]Use // by column
	ZoneUses  []ZoneUse
	AsOfJoins []*Join

	columnTexts []string // for signatures
}

// Complete derives the table's properties from its fields.
func (t *Table) Complete() {
	t.role, t.AppendOnly, t.watermarked = "rows", t.PrimaryKey == nil, t.TimeColumn >= 0
	t.types = each(t.Columns, func(c value.Column) value.Type { return c.Type })
	if t.AppendOnly && t.watermarked {
		t.clocks = map[int]clock{t.TimeColumn: {step: 1}}
	}
	t.columnTexts = each(t.Columns, func(c value.Column) string { return fmt.Sprintf("%q %s", c.Name, c.Type) })
	for _, g := range t.Generated {
		t.columnTexts[g.Column] += " generated (" + t.generatedText(g) + ")"
	}
}

// KeyOf returns the primary key of a row in the format of record keys.
func (t *Table) KeyOf(row value.Row) string {
	return string(value.AppendKey(nil, each(t.PrimaryKey, func(column int) value.Value { return row[column] })))
}

func (t *Table) demand() error { return nil }

func (t *Table) arrange() {
	for i := range t.Columns {
		t.slots[i] = i
	}
	t.Signature = t.origin()
	if !t.AppendOnly {
		t.keys = [][]int{t.PrimaryKey}
		t.Signature = fmt.Sprintf("unbounded table (%s) from %s", strings.Join(t.columnTexts, ", "), t.Signature+t.rekeyingText())
	}
}

// RowSignature says what the table's whole rows mean.
func (t *Table) RowSignature() string {
	if t.AppendOnly {
		return fmt.Sprintf("rows (%s) from %s", strings.Join(t.columnTexts, ", "), t.Signature)
	}
	return "changes of " + t.Signature
}

func (t *Table) origin() string {
	if t.Topic == "" {
		return "input " + t.Owner.Name
	}
	return "topic " + t.Topic
}

func (t *Table) columnText(i int) string { return t.columnTexts[i] }

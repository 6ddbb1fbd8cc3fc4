package plan

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/streamsql/internal/expr"
)

// A Generated column is computed when its record is read.
type Generated struct {
	At     Position
	Column int
	Expr   *expr.Expr // over the table's Columns, followed by its Metadata
}

// Metadata is a part of a Kafka record other than its value.
type Metadata struct {
	Function string
	Header   string // the argument of KafkaHeader
}

// The functions of Metadata.
const (
	KafkaKey       = "kafka_key"
	KafkaHeader    = "kafka_header"
	KafkaTimestamp = "kafka_timestamp"
	KafkaPartition = "kafka_partition"
	KafkaOffset    = "kafka_offset"
)

// MetadataOf returns the metadata that a generated column reads.
func (t *Table) MetadataOf(g Generated) (read []Metadata) {
	for _, i := range columnsOf(g.Expr) {
		if i >= len(t.Columns) {
			read = append(read, t.Metadata[i-len(t.Columns)])
		}
	}
	return read
}

// IsExactly reports whether a column is the result of a metadata function, converted to the column's type.
func (t *Table) IsExactly(column int, function string) bool {
	return slices.ContainsFunc(t.Generated, func(g Generated) bool {
		e := g.Expr
		if e.Op == expr.OpCast {
			e = e.Args[0]
		}
		return g.Column == column && e.Op == expr.OpColumn && slices.Contains(t.MetadataOf(g), Metadata{Function: function})
	})
}

// HasTimeInValue reports whether the table has an event time other than the Kafka timestamp.
func (t *Table) HasTimeInValue() bool {
	return t.TimeColumn >= 0 && !t.IsExactly(t.TimeColumn, KafkaTimestamp)
}

// maxGeneratedText limits the text of an expression in a signature, which repeats it for each use of the column.
const maxGeneratedText = 200

// generatedText returns the expression of a column for signatures.
func (t *Table) generatedText(g Generated) string {
	text := g.Expr.Format(func(i int) string {
		if i < len(t.Columns) {
			return t.columnText(i)
		}
		return t.metadataText(t.Metadata[i-len(t.Columns)])
	})
	if len(text) > maxGeneratedText {
		return "expression#" + digest(text)
	}
	return text
}

func (t *Table) metadataText(m Metadata) string {
	switch m.Function {
	case KafkaKey:
		return fmt.Sprintf("%s(%s)", m.Function, t.KeyFormat)
	case KafkaHeader:
		return fmt.Sprintf("%s(%q)", m.Function, m.Header)
	}
	return m.Function + "()"
}

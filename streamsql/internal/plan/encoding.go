package plan

import (
	"fmt"
	"time"
)

// A Format is the encoding of keys or values. Signatures store it.
type Format string

// The formats. JSON is only for values, and Integer only for keys.
const (
	JSON       Format = "json"
	Text       Format = "text"
	Integer    Format = "integer"
	Avro       Format = "avro"
	Protobuf   Format = "protobuf"
	JSONSchema Format = "json_schema"
)

// UsesRegistry reports whether records refer to a schema in a registry.
func (f Format) UsesRegistry() bool { return f == Avro || f == Protobuf || f == JSONSchema }

// The values of the options envelope and decimals.
const (
	Debezium        = "debezium"
	PreciseDecimals = "precise"
	StringDecimals  = "string"
)

// An Encoding says how the records of a table hold its rows.
type Encoding struct {
	Format, KeyFormat Format
	Envelope          string // empty for plain rows

	// These apply within an envelope, where no schema says otherwise.
	Decimals  string          // how strings encode numbers, if that is declared
	TimeUnits []time.Duration // for each column, what an integer counts; 0 if that is unknown
}

// IsRekeyed reports whether one row's key can have several encodings, so that the table must be repartitioned by the decoded key.
func (t *Table) IsRekeyed() bool {
	return t.PrimaryKey != nil && (t.Envelope != "" || t.KeyFormat.UsesRegistry())
}

// rekeyingText returns what else determines the keys and rows of such a table, for its signature.
func (t *Table) rekeyingText() string {
	if !t.IsRekeyed() {
		return ""
	}
	text := fmt.Sprintf(" by decoded key %v", t.PrimaryKey)
	if t.Envelope != "" {
		text += " in envelope " + t.Envelope
		if t.Decimals != "" {
			text += ", decimals " + t.Decimals
		}
		for i, unit := range t.TimeUnits {
			if unit != 0 {
				text += fmt.Sprintf(", $%d in %dus", i, unit.Microseconds())
			}
		}
	}
	return text
}

// UseJSONRows replaces the formats of all tables or views by those that streamrun can convert from and to files.
func (j *Job) UseJSONRows(tables, views bool) {
	for _, n := range j.Nodes {
		if t, ok := n.(*Table); ok && tables {
			t.Format, t.Envelope = JSON, ""
			if t.KeyFormat.UsesRegistry() {
				t.KeyFormat = Text
			}
		}
	}
	if views {
		for _, v := range j.Views {
			v.Format = JSON
		}
	}
}

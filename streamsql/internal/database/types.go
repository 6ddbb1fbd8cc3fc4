package database

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/value"
)

// A textForm says how far the text that a capture writes can stand for a value.
type textForm uint8

const (
	loose     textForm = iota // equal values can have different texts, as in citext or numrange; every unknown type
	canonical                 // each value has one text, but the texts sort differently
	ordered                   // each value has one text, and the texts sort like the values
	padded                    // the text has trailing spaces, which most operations of the database ignore
	encoded                   // the text is Base64 or JSON, which the database does not use
	plain                     // the value is the text
	declared                  // the dialect has the type, so a file that declares text has asked for that
)

type kinds = []value.Kind

// A postgresType relates a type of the database to the kinds of the dialect. Text and jsonb can read every type, and text can be written to
// every one.
type postgresType struct {
	name        string // as format_type has it
	readAs      kinds  // can hold every value
	writtenFrom kinds  // the sink rejects a number that the column would change
	form        textForm
}

var exactNumbers = kinds{value.Int, value.BigInt, value.Numeric}

// postgresTypes lists a kind's own type as the first whose writtenFrom begins with that kind.
var postgresTypes = []postgresType{
	{"boolean", kinds{value.Bool}, kinds{value.Bool}, declared},
	{"integer", append(kinds{value.Double}, exactNumbers...), exactNumbers, declared},
	{"smallint", append(kinds{value.Double}, exactNumbers...), exactNumbers, declared},
	{"bigint", kinds{value.BigInt, value.Numeric}, kinds{value.BigInt, value.Int, value.Numeric}, declared},
	{"numeric", kinds{value.Numeric}, kinds{value.Numeric, value.Int, value.BigInt, value.Double}, declared},
	{"double precision", kinds{value.Double, value.Numeric}, kinds{value.Double}, declared},
	{"real", kinds{value.Double, value.Numeric}, kinds{value.Double}, declared},
	{"date", kinds{value.Date}, kinds{value.Date}, declared},
	{"timestamp without time zone", kinds{value.Timestamp}, kinds{value.Timestamp}, declared},
	{"timestamp with time zone", kinds{value.TimestampTZ}, kinds{value.TimestampTZ}, declared},
	{"interval", kinds{value.Interval}, kinds{value.Interval}, declared},
	{"jsonb", nil, kinds{value.JSONB}, declared},
	{"json", nil, kinds{value.JSONB}, declared},

	{name: "text", form: plain}, {name: "character varying", form: plain}, {name: "name", form: plain}, {name: "xml", form: plain},
	{name: "uuid", form: ordered}, {name: "time without time zone", form: ordered},
	{name: "macaddr", form: ordered}, {name: "macaddr8", form: ordered}, {name: "bit", form: ordered}, {name: "bit varying", form: ordered},
	{name: "inet", form: canonical}, {name: "cidr", form: canonical}, {name: "money", form: canonical}, {name: "oid", form: canonical},
	{name: "time with time zone", form: canonical}, {name: "pg_lsn", form: canonical}, {name: `"char"`, form: canonical},
	{name: "character", form: padded}, {name: bytea, form: encoded},
}

const bytea = "bytea"

func (c sourceColumn) postgresType() postgresType {
	switch i := slices.IndexFunc(postgresTypes, func(t postgresType) bool { return t.name == c.Type }); {
	case i >= 0:
		return postgresTypes[i]
	case c.IsArray:
		return postgresType{form: encoded}
	case c.IsEnum:
		return postgresType{form: canonical}
	}
	return postgresType{form: loose}
}

// element returns the type of an array's elements. IsEnum and Modifier of an array are those of its elements.
func (c sourceColumn) element() sourceColumn {
	c.Type, c.IsArray = strings.TrimSuffix(c.Type, "[]"), false
	return c
}

// hasLooseElements reports whether c is an array whose equal values can have different texts, as {1.0} and {1.00} have.
func (c sourceColumn) hasLooseElements() bool {
	if !c.IsArray {
		return false
	}
	switch e := c.element(); e.Type {
	case "numeric", "character":
		return e.Modifier < 0 // otherwise all have the same scale or padding
	case "interval", "jsonb", "real", "double precision":
		return true
	default:
		return e.postgresType().form == loose
	}
}

func (c sourceColumn) isReadableAs(k value.Kind) bool {
	return k == value.Text || k == value.JSONB || slices.Contains(c.postgresType().readAs, k)
}

// writableTo returns the types of the columns that can receive a kind, with its own first, or nil if all can.
func writableTo(k value.Kind) []string {
	var own, others []string
	for _, t := range postgresTypes {
		switch i := slices.Index(t.writtenFrom, k); {
		case i == 0:
			own = append(own, t.name)
		case i > 0:
			others = append(others, t.name)
		}
	}
	return append(own, others...)
}

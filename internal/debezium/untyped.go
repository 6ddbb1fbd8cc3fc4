package debezium

import (
	"cmp"
	"strconv"
	"time"

	"github.com/weirstream/weir/internal/data/connecttype"
	"github.com/weirstream/weir/stream"
)

// An Object is a key or a row, for a reader that converts its columns itself. JSON may refer to the bytes of the record.
type Object struct {
	JSON []byte
	Type Type
}

// A Parser reads the events of one topic. The zero value is ready, and safe for concurrent use.
type Parser struct{ schemas schemaCache }

// Event returns the row after a change, which has no JSON after a delete. It rejects the events that a table cannot apply.
func (p *Parser) Event(src []byte) (Object, Position, error) {
	m, after, err := p.schemas.unwrapEvent(src)
	if err != nil {
		return Object{}, Position{}, err
	}
	row := Object{Type: Type{after}}
	if m.After != nil {
		row.JSON = *m.After
	}
	return row, Position{positionOf(m.Source, m.Millis, m.Micros)}, checkOperation(m.Op, m.After != nil, "remove the option envelope")
}

// ParseKey reads a key of Kafka Connect's JsonConverter.
func ParseKey(src []byte) (Object, error) {
	key, err := unwrapKey(src)
	return Object{key.object, Type{&key.schema}}, err
}

// CheckAvailable fails if the JSON of a column is Debezium's placeholder.
func CheckAvailable(column []byte) error {
	if hasPlaceholder(column) {
		return unavailableError("remove the column")
	}
	return nil
}

// A Position places an event among those of its key. With the zero value, only its record does.
type Position struct{ of position }

// AddTo returns the headers that [Newest] needs, for a record with the given partition and timestamp.
func (p Position) AddTo(headers stream.Headers, partition int32, sentMs int64) stream.Headers {
	p.of.Partition, p.of.Sent = partition, sentMs
	return headers.With(positionHeader, p.of.encode())
}

// Newest drops the records that a newer one of their key has overtaken. Its store has the given name.
func Newest[K, V any](top *stream.Topology, rows stream.Stream[K, V], name string) stream.Stream[K, V] {
	return addGuard(top, rows, name, new(unitFinder))
}

// A Type is what the schema in a record says of a value. The zero value says nothing.
type Type struct{ of *schema }

func (t Type) schema() *schema { return cmp.Or(t.of, noSchema) }

// Field returns the type of a struct's field.
func (t Type) Field(name string) Type { return Type{t.schema().field(name)} }

// Element returns the type of an array's elements.
func (t Type) Element() (_ Type, isArray bool) {
	return Type{t.schema().Items}, t.schema().Items != nil
}

// IsText reports whether a string is known to be text, and not Base64.
func (t Type) IsText() bool { return t.schema().Type == "string" }

// VariableDecimal is the type of a decimal that is an object with its scale.
var VariableDecimal = Type{&schema{Name: connecttype.VariableDecimal}}

// FixedDecimal returns the type of a decimal that is the Base64 of its unscaled value.
func FixedDecimal(scale int) Type {
	s := &schema{Name: connecttype.Decimal}
	s.Parameters.Scale = strconv.Itoa(scale)
	return Type{s}
}

// Decimal returns the digits of an encoded decimal, with its scale.
func (t Type) Decimal(value []byte) (numeral string, ok bool) {
	unscaled, scale, ok := t.schema().fixedDecimal(value)
	if t.schema().Name == VariableDecimal.of.Name {
		unscaled, scale = variableDecimal(value)
		ok = len(unscaled) > 0
	}
	if !ok {
		return "", false
	}
	return Decimal(unscaled, scale).FloatString(max(int(scale), 0)), true
}

// TimeUnit returns what an integer counts, or 0 if it is not a time. A time of day and a duration do not count from 1970.
func (t Type) TimeUnit() (unit time.Duration, fromEpoch bool) {
	temporal := connecttype.Named(t.schema().Name)
	return temporal.Unit, temporal.CountsFromEpoch()
}

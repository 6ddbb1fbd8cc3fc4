package debezium

import (
	"bytes"
	"encoding/json"
	"math/big"
	"regexp"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/data/connecttype"
)

// A schema is Kafka Connect's description of a value, and says what its JSON means. It is zero if the record has none.
type schema struct {
	Type       string   `json:"type"`
	Name       string   `json:"name"`  // of the logical type
	Field      string   `json:"field"` // its name in the enclosing struct
	Fields     []schema `json:"fields"`
	Items      *schema  `json:"items"`
	Parameters struct {
		Scale string `json:"scale"`
	} `json:"parameters"`
}

var noSchema = &schema{}

// A schemaCache keeps the last schema that it has parsed. Each event repeats its schema, which is most of its bytes.
type schemaCache struct{ last atomic.Pointer[parsedSchema] }

type parsedSchema struct {
	text   string
	schema schema
}

// parse returns a schema that the caller must not modify.
func (c *schemaCache) parse(text []byte) (*schema, error) {
	if len(text) == 0 {
		return noSchema, nil
	}
	if last := c.last.Load(); last != nil && last.text == string(text) {
		return &last.schema, nil
	}
	s, err := schemas.Decode(text)
	if err == nil {
		c.last.Store(&parsedSchema{string(text), s})
	}
	return &s, err
}

// unitNames are stored.
var unitNames = map[time.Duration]string{
	connecttype.Day: "days", time.Millisecond: "milliseconds", time.Microsecond: "microseconds", time.Nanosecond: "nanoseconds",
}

// unit says what a decimal or a time counts. It is empty for other types.
func (s *schema) unit() string {
	if s.Name == connecttype.Decimal {
		return "scale " + s.Parameters.Scale
	}
	return unitNames[connecttype.Named(s.Name).Unit]
}

func (s *schema) field(name string) *schema {
	for i := range s.Fields {
		if s.Fields[i].Field == name {
			return &s.Fields[i]
		}
	}
	return noSchema
}

// fixedDecimal decodes a decimal whose scale is in its schema.
func (s *schema) fixedDecimal(value []byte) (unscaled []byte, scale int16, ok bool) {
	if s.Name != connecttype.Decimal || value[0] != '"' {
		return nil, 0, false
	}
	n, err := strconv.ParseInt(s.Parameters.Scale, 10, 16)
	if err == nil {
		err = json.Unmarshal(value, &unscaled)
	}
	return unscaled, int16(n), err == nil && len(unscaled) > 0
}

// numeral matches a JSON number, unless its exponent is beyond that of any column.
var numeral = regexp.MustCompile(`^-?(0|[1-9]\d*)(\.\d+)?([eE][-+]?\d{1,3})?$`)

// number returns the number for which a value stands, or nil.
func (s *schema) number(value []byte) *big.Rat {
	if unscaled, scale, ok := s.fixedDecimal(value); ok {
		return Decimal(unscaled, scale)
	}
	switch value[0] {
	case 't':
		return big.NewRat(1, 1)
	case 'f':
		return new(big.Rat)
	case '{':
		return Decimal(variableDecimal(value))
	case '"':
		if s.Type != "string" && mayBeBase64(value) {
			return nil
		}
		value = value[1 : len(value)-1]
	}
	if !numeral.Match(value) {
		return nil
	}
	n, _ := new(big.Rat).SetString(string(value))
	return n
}

// mayBeBase64 reports whether a value is a string that could stand for bytes even if it looks like a number, as "1250" does.
func mayBeBase64(value []byte) bool { return value[0] == '"' && !bytes.Contains(value, []byte(".")) }

// variableDecimal decodes a decimal whose type has no scale, or returns no bytes.
func variableDecimal(object []byte) (unscaled []byte, scale int16) {
	var d struct {
		Scale *int16 `json:"scale"`
		Value []byte `json:"value"`
	}
	if json.Unmarshal(object, &d) != nil || d.Scale == nil {
		return nil, 0
	}
	return d.Value, *d.Scale
}

// instant decodes a count of days or fractions of a second.
func (s *schema) instant(value []byte) (_ time.Time, ok bool) {
	n, err := strconv.ParseInt(string(value), 10, 64)
	if err != nil {
		return time.Time{}, false
	}
	return connecttype.Named(s.Name).Time(n)
}

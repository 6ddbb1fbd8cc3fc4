package format

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/debezium"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// An eventColumn converts one field of a change event. The event's schema decides what the field means, and otherwise the table's
// declaration. If neither does, the field is an error.
type eventColumn struct {
	to        value.Type
	described debezium.Type
	unit      time.Duration
	decimals  string
}

func newEventColumn(t *plan.Table, column int, f plan.Format, described debezium.Type) eventColumn {
	c := eventColumn{t.Columns[column].Type, described, t.TimeUnits[column], t.Decimals}
	switch {
	case described.IsText():
		c.decimals = plan.StringDecimals
	case f.UsesRegistry(): // the decimals of its schema are numbers by now
		c.decimals = cmp.Or(c.decimals, plan.StringDecimals)
	}
	return c
}

func (c eventColumn) read(text string) (value.Value, error) {
	if err := debezium.CheckAvailable([]byte(text)); err != nil {
		return value.Value{}, err
	}
	text, err := applySchema(c.described, text, 0)
	if err != nil {
		return value.Value{}, err
	}
	switch c.to.Kind {
	case value.Int, value.BigInt, value.Double, value.Numeric:
		return c.number(text)
	case value.Date, value.Timestamp, value.TimestampTZ:
		return c.time(text)
	case value.Bool: // MySQL's BOOLEAN is an integer
		if n, err := strconv.ParseInt(text, 10, 64); err == nil {
			return value.NewBool(n != 0), nil
		}
	case value.JSONB: // Debezium writes a document as a string
		document, err := value.FromJSON(textType, text)
		if err != nil || document.IsNull() {
			return document, err
		}
		return value.Parse(c.to, document.Text())
	}
	return value.FromJSON(c.to, text)
}

// otherNumerals has the forms of numbers that a column does not accept as they are.
var otherNumerals = map[string]string{
	"true": "1", "false": "0", `"POSITIVE_INFINITY"`: `"Infinity"`, `"NEGATIVE_INFINITY"`: `"-Infinity"`,
}

func (c eventColumn) number(text string) (value.Value, error) {
	isSpecialDouble := c.to.Kind == value.Double && (text == `"NaN"` || text == `"Infinity"` || text == `"-Infinity"`)
	switch {
	case text[0] == '{':
		return c.decimal(debezium.VariableDecimal, text)
	case text[0] != '"', isSpecialDouble, c.decimals == plan.StringDecimals:
		return value.FromJSON(c.to, cmp.Or(otherNumerals[text], text))
	case c.decimals == "":
		return value.Value{}, fmt.Errorf("the event has no schema to say whether %.64s is Base64 or digits; add the table "+
			"option decimals = 'precise' or 'string', to match the connector's decimal.handling.mode", text)
	case c.to.Precision == 0:
		return value.Value{}, errors.New("the event has no schema with the scale of the decimal; declare the column as " +
			"numeric(precision, scale), as in its database")
	}
	return c.decimal(debezium.FixedDecimal(c.to.Scale), text)
}

func (c eventColumn) decimal(t debezium.Type, text string) (value.Value, error) {
	numeral, ok := t.Decimal([]byte(text))
	if !ok {
		return value.Value{}, fmt.Errorf("%.64s is not a decimal in Debezium's precise mode; check the column's type and the option decimals",
			text)
	}
	return value.FromJSON(c.to, numeral)
}

func (c eventColumn) time(text string) (value.Value, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case err != nil:
		return value.FromJSON(c.to, withPostgresYear(text))
	case c.unit == 0:
		return value.Value{}, fmt.Errorf("the change event has no schema to give the unit of the time value %d; declare the column as %s(3) "+
			"for milliseconds, or %[2]s(6) for microseconds", n, c.to)
	}
	return instant(c.to.Kind, n, c.unit)
}

// withPostgresYear rewrites a quoted time of ISO 8601, whose years have a sign beyond 9999, and continue through 0.
func withPostgresYear(quoted string) string {
	if rest, ok := strings.CutPrefix(quoted, `"+`); ok {
		return `"` + rest
	}
	if strings.HasPrefix(quoted, `"-`) || strings.HasPrefix(quoted, `"0000-`) {
		digits, rest, _ := strings.Cut(strings.Trim(quoted, `"-`), "-")
		if year, err := strconv.Atoi(digits); err == nil {
			return fmt.Sprintf(`"%04d-%s BC"`, year+1, rest)
		}
	}
	return quoted
}

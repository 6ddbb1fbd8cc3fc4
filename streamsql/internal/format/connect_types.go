package format

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/data/connecttype"
	"github.com/weirstream/weir/internal/debezium"
	"github.com/weirstream/weir/streamsql/internal/value"
)

const day = connecttype.Day

// maxDimensions is PostgreSQL's limit for arrays. Each dimension is copied while it is converted.
const maxDimensions = 6

// applySchema rewrites decimals as numbers and times as strings, by the schema within a JSON event. registry.AsJSON does that for the
// other formats. depth counts the enclosing arrays.
func applySchema(t debezium.Type, text string, depth int) (string, error) {
	if element, isArray := t.Element(); isArray && text[0] == '[' {
		return applyToElements(element, text, depth+1)
	}
	if numeral, ok := t.Decimal([]byte(text)); ok {
		return numeral, nil
	}
	unit, fromEpoch := t.TimeUnit()
	if unit == 0 || text == "null" {
		return text, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return "", err
	}
	if !fromEpoch {
		micros, err := inMicros(value.Interval, n, unit)
		return strconv.Quote(value.NewInterval(0, 0, micros).String()), err
	}
	kind := value.Timestamp
	if unit == day {
		kind = value.Date
	}
	v, err := instant(kind, n, unit)
	quoted, _ := v.MarshalJSON()
	return string(quoted), err
}

func applyToElements(t debezium.Type, array string, depth int) (_ string, err error) {
	if depth > maxDimensions {
		return "", fmt.Errorf("the array has more than %d dimensions; remove the column", maxDimensions)
	}
	var elements []json.RawMessage
	if err := json.Unmarshal([]byte(array), &elements); err != nil {
		return "", err
	}
	texts, size := make([]string, len(elements)), 0
	for i, element := range elements {
		if texts[i], err = applySchema(t, string(element), depth); err != nil {
			return "", err
		}
		size += len(texts[i])
		if size > value.MaxText { // a decimal of one byte can have 32,767 digits
			return "", value.ErrTextTooLong
		}
	}
	return "[" + strings.Join(texts, ",") + "]", nil
}

// instant converts a count of units since 1970.
func instant(kind value.Kind, n int64, unit time.Duration) (value.Value, error) {
	counted := connecttype.Temporal{Kind: connecttype.Instant, Unit: unit}
	if unit == day {
		counted.Kind = connecttype.Date
	}
	switch counted.Infinity(n) {
	case 1:
		return value.NewTimestamp(kind, value.PlusInfinity), nil
	case -1:
		return value.NewTimestamp(kind, value.MinusInfinity), nil
	}
	micros, err := inMicros(kind, n, unit)
	if err != nil {
		return value.Value{}, err
	}
	return value.CheckedTimestamp(kind, micros)
}

func inMicros(kind value.Kind, n int64, unit time.Duration) (int64, error) {
	if unit == time.Nanosecond {
		return time.Duration(n).Round(time.Microsecond).Microseconds(), nil
	}
	micros, ok := value.Mul64(n, unit.Microseconds())
	if !ok {
		return 0, value.OutOfRange(kind)
	}
	return micros, nil
}

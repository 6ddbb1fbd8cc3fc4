package fileimport

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/big"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/job/describe"
)

// primaryKey returns the key of a row as postgres/cdc and SQL views write it: one value as text, or several as a JSON array. It returns
// nil if no key is declared.
func primaryKey(declared *describe.Columns, values object) (key []byte, err error) {
	if len(declared.Key) == 0 {
		return nil, nil
	}
	separator := byte('[')
	for _, name := range declared.Key {
		v, _ := values.find(name)
		if v == nil {
			return nil, fmt.Errorf(`column %s is in the primary key, but is missing or NULL; if an empty or NA cell is text, set ?none=\N`, name)
		}
		text, quoted := keyText(v, declared.Zoneless[name])
		switch key = append(key, separator); {
		case len(declared.Key) == 1 && text != "N" && strings.TrimLeft(text, `\`) == "N": // \N is the key of NULL
			return []byte(`\` + text), nil
		case len(declared.Key) == 1:
			return []byte(text), nil
		case quoted:
			key = appendKeyString(key, text)
		default:
			key = append(key, text...)
		}
		separator = ','
	}
	return append(key, ']'), nil
}

// keyText returns the same text for equal values, and whether it is a string in an array. layout is that of a time without a zone.
func keyText(v any, layout string) (text string, quoted bool) {
	switch v := v.(type) {
	case json.Number:
		if n, ok := new(big.Rat).SetString(string(v)); ok {
			digits, _ := n.FloatPrec()
			return n.FloatString(digits), false
		}
	case time.Time:
		return v.Round(time.Microsecond).Format(cmp.Or(layout, time.RFC3339Nano)), true
	case string, object, []any:
		quoted = true
	}
	return formatValue(v), quoted
}

// appendKeyString appends a JSON string. Keys are compared as bytes, and encoding/json escapes other characters than their writers do.
func appendKeyString(key []byte, text string) []byte {
	key = append(key, '"')
	for _, b := range []byte(text) {
		if i := strings.IndexByte("\"\\\n\t", b); i >= 0 {
			key = append(key, '\\', `"\nt`[i])
		} else if b < ' ' {
			key = fmt.Appendf(key, `\u%04x`, b)
		} else {
			key = append(key, b)
		}
	}
	return append(key, '"')
}

package value

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
)

// ParseKey returns values that are equal to those from which AppendKey has made a key.
func ParseKey(key string, types []Type) (Row, error) {
	texts, err := splitKey(key, len(types))
	if err != nil {
		return nil, err
	}
	row := make(Row, len(types))
	for i, text := range texts {
		if text == nil {
			continue
		}
		if row[i], err = parseKeyPart(types[i], *text); err != nil {
			return nil, err
		}
	}
	return row, nil
}

// parseKeyPart is Parse, except for an interval whose days overflow. A key counts months and whole days of hours as days.
func parseKeyPart(t Type, text string) (Value, error) {
	p := intervalParser{cursor: cursor{text}}
	if t.Kind != Interval || !p.accept('P') || !p.iso() || p.months != 0 || fitsInt32(p.days) {
		return Parse(t, text)
	}
	clamp := func(n int64) int64 { return min(max(n, math.MinInt32), math.MaxInt32) }
	months := clamp(p.days / 30)
	days := clamp(p.days - 30*months)
	p.addProduct(&p.micros, p.days-30*months-days, Day)
	if p.overflow {
		return Value{}, OutOfRange(Interval)
	}
	return CheckedInterval(months, days, p.micros)
}

// splitKey returns the text of each value, or nil for NULL.
func splitKey(key string, count int) ([]*string, error) {
	switch {
	case count != 1:
	case key == `\N`:
		return []*string{nil}, nil
	case strings.TrimLeft(key, `\`) == "N":
		return []*string{new(strings.TrimPrefix(key, `\`))}, nil
	default:
		return []*string{&key}, nil
	}
	var parts []json.RawMessage
	if err := json.Unmarshal([]byte(key), &parts); err != nil || len(parts) != count {
		return nil, fmt.Errorf("the key %.64q is not an array of %d values", key, count)
	}
	texts := make([]*string, count)
	for i, part := range parts {
		if json.Unmarshal(part, &texts[i]) != nil { // a number or a boolean
			texts[i] = new(string(part))
		}
	}
	return texts, nil
}

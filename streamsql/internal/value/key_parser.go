package value

import (
	"encoding/json"
	"fmt"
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
		if row[i], err = Parse(types[i], *text); err != nil {
			return nil, err
		}
	}
	return row, nil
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

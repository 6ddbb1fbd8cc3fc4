package fileimport

import (
	"encoding/json"
	"slices"
	"strings"
)

// A column tracks the inferred type of a CSV column whose type the job does not declare. It is numeric only if all its
// cells are.
type column struct {
	isText, isNumber bool
	empty            bool       // an empty cell preceded the first number
	explicit         bool       // the type was set with ?text= or ?number=
	ambiguous        occurrence // a number such as 1.10, which has made the column text
}

// parse converts a cell and updates the inferred type. ok is false if the cell must be omitted.
func (c *column) parse(text string, line int) (v any, ok bool, err error) {
	switch {
	case c.isText:
		return text, true, nil
	case text == "" && c.isNumber:
		return nil, false, nil
	case text == "":
		c.empty = true
		return text, true, nil
	case isCanonical(text):
		if !c.isNumber {
			if c.isNumber = true; c.empty {
				return nil, false, errRescan
			}
		}
		return json.Number(text), true, nil
	}
	if looksNumeric(text) {
		c.ambiguous = first(c.ambiguous, occurrence{line, text})
	}
	c.isText = true
	if c.isNumber {
		return nil, false, errRescan
	}
	return text, true, nil
}

// looksNumeric reports whether text is a valid JSON number.
func looksNumeric(text string) bool {
	return strings.Trim(text, "-.0123456789eE") == "" && json.Valid([]byte(text))
}

// columnTypes holds the inferred column types by name.
type columnTypes map[string]*column

func (c columnTypes) of(name string, s Spec) *column {
	col := c[name]
	if col == nil {
		isIn := func(list []string) bool {
			return slices.ContainsFunc(list, func(l string) bool { return sameName(l, name) })
		}
		col = &column{isText: isIn(s.Text), isNumber: isIn(s.Number)}
		col.explicit = col.isText || col.isNumber
		c[name] = col
	}
	return col
}

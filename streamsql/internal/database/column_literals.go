package database

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"sync"

	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// A literal converts the text of a view's column to the form that the column of its table reads.
type literal func(text string) string

// columnLiterals finds the text columns of a view that need a conversion, because the capture writes bytea in Base64 and arrays as JSON.
type columnLiterals struct {
	view *plan.View

	mu      sync.Mutex
	columns []literal // nil until the catalogs have been read; an element is nil if its column needs none
}

func (l *columnLiterals) get(ctx context.Context) ([]literal, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.columns != nil {
		return l.columns, nil
	}
	tables := map[plan.DatabaseTable]sourceTable{}
	describe := func(name plan.DatabaseTable, c value.Column) (_ sourceColumn, err error) {
		if _, ok := tables[name]; !ok {
			tables[name], err = describeTable(ctx, name)
		}
		return tables[name].column(c), err
	}
	columns := make([]literal, len(l.view.Columns))
	for i, c := range l.view.Columns {
		if c.Type.Kind != value.Text {
			continue
		}
		target, err := describe(l.view.Target, c)
		if err != nil {
			return nil, err
		}
		var origins []plan.Origin
		if l.view.Origins != nil && target.element().Type == bytea {
			origins = l.view.Origins[i]
		}
		isBase64 := len(origins) > 0
		for _, o := range origins {
			source, err := describe(o.Table.Captured, o.Table.Columns[o.Column])
			if err != nil {
				return nil, err
			}
			isBase64 = isBase64 && source.Type == target.Type
		}
		columns[i] = literalOf(target, isBase64)
	}
	l.columns = columns
	return columns, nil
}

func literalOf(target sourceColumn, isBase64 bool) literal {
	switch element := target.element().Type; {
	case target.IsArray:
		return arrayLiteral{isBase64: isBase64, holdsJSON: element == "json" || element == "jsonb"}.of
	case isBase64:
		return byteaLiteral
	}
	return nil
}

// byteaLiteral converts a captured value to the database's text form. Any other text is a constant of the query, and has that form.
func byteaLiteral(text string) string {
	data, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return text
	}
	return fmt.Sprintf(`\x%x`, data)
}

// An arrayLiteral converts JSON arrays. An array of documents looks like one with more dimensions, and is taken to have one.
type arrayLiteral struct{ isBase64, holdsJSON bool }

var elementEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// of leaves any other text as it is, because no literal of the database is a JSON array.
func (a arrayLiteral) of(text string) string {
	var elements []json.RawMessage
	if !strings.HasPrefix(text, "[") || json.Unmarshal([]byte(text), &elements) != nil {
		return text
	}
	literals := make([]string, len(elements))
	for i, element := range elements {
		literals[i] = a.element(element)
	}
	return "{" + strings.Join(literals, ",") + "}"
}

func (a arrayLiteral) element(element json.RawMessage) string {
	text := string(element)
	switch {
	case text == "null":
		return "NULL"
	case a.holdsJSON:
	case text[0] == '[':
		return a.of(text)
	case text[0] == '"':
		_ = json.Unmarshal(element, &text) // it is a valid string
	}
	if a.isBase64 {
		text = byteaLiteral(text)
	}
	return `"` + elementEscapes.Replace(text) + `"`
}

package querygen

import (
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/test/pgoracle"
)

// scope holds the columns that an expression can refer to.
type scope []column

func qualify(alias string, columns []column) scope {
	s := slices.Clone(columns)
	for i := range s {
		s[i].sql = alias + "." + s[i].sql
	}
	return s
}

// named returns the first qualified column with the name.
func (s scope) named(name string) column {
	return s[slices.IndexFunc(s, func(c column) bool { return strings.HasSuffix(c.sql, "."+name) })]
}

// column returns a column that can be compared.
func (s scope) column(g *generator) column {
	for {
		if c := pick(g, s...); c.kind != jsonb {
			return c
		}
	}
}

// narrower returns k, or sometimes a type that is implicitly cast to k.
func (g *generator) narrower(k kind) kind {
	if from := types[k].implicit; len(from) > 0 && g.sometimes("implicit cast", 4) {
		return pick(g, from...)
	}
	return k
}

func (g *generator) literal(k kind) string {
	return pgoracle.Quote(pick(g, types[k].values...)) + "::" + types[k].name
}

// expression returns an expression of type k that never fails, and needs no parentheses.
func (g *generator) expression(k kind, s scope, depth int) string {
	if depth > 0 {
		form := g.choose(types[k].name, forms[k]...)
		if k != jsonb && g.IntN(6) == 0 {
			form = strings.ReplaceAll(g.choose("conditional", conditionals...), "$x", "$"+string(k))
		}
		return "(" + g.expand(form, s, depth-1) + ")"
	}
	candidates := slices.DeleteFunc(slices.Clone(s), func(c column) bool { return c.kind != k })
	switch {
	case len(candidates) > 0 && g.IntN(8) > 0:
		return pick(g, candidates...).sql
	case g.sometimes("NULL literal", 15):
		return "NULL::" + types[k].name
	}
	return g.literal(k)
}

var (
	placeholder = regexp.MustCompile(`\$[a-z]`)
	choice      = regexp.MustCompile(`\{.*?\}`)
)

func alternatives(choice string) []string { return strings.Split(strings.Trim(choice, "{}"), ";") }

// expand replaces the placeholders of a form with expressions.
func (g *generator) expand(form string, s scope, depth int) string {
	form = choice.ReplaceAllStringFunc(form, func(c string) string { return pick(g, alternatives(c)...) })
	form = strings.ReplaceAll(form, "$x", "$"+string(s.column(g).kind))
	return placeholder.ReplaceAllStringFunc(form, func(p string) string { return g.expression(kind(p[1]), s, g.IntN(depth+1)) })
}

// expressions returns a select list. It starts with a column, so that the result depends on the input.
func (g *generator) expressions(s scope, n int) []column {
	outputs := make([]column, n)
	for i := range outputs {
		if outputs[i] = s.column(g); i > 0 && g.IntN(4) > 0 || n == 1 {
			k := pick(g, outputs[i].kind, outputs[i].kind, text, numeric)
			outputs[i] = column{g.expression(k, s, 1+g.IntN(3)), k}
		}
	}
	return outputs
}

// keys returns expressions to group or sort by, most of them columns.
func (g *generator) keys(s scope, n int) []column {
	keys := make([]column, n)
	for i := range keys {
		if keys[i] = s.column(g); g.sometimes("computed key", 4) {
			keys[i].sql = g.expression(keys[i].kind, s, 1)
		}
	}
	return keys
}

// predicate returns a condition that most rows meet, so that nested queries have results.
func (g *generator) predicate(s scope) string {
	c := s.column(g)
	likely := pick(g, c.sql+" <> "+g.literal(c.kind), c.sql+" IS DISTINCT FROM "+g.literal(c.kind), c.sql+" IS NOT NULL")
	if g.IntN(3) == 0 {
		return "(" + likely + ")"
	}
	return "(" + g.expression(boolean, s, 2) + " OR " + likely + ")"
}

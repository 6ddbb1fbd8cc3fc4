package querygen

import (
	"fmt"
	"slices"
	"strings"
)

// expandedDocuments joins the elements of documents that are long enough to be reduced, and reads parts of those before and after the join.
func (g *generator) expandedDocuments(depth int) relation {
	g.joins += 2
	in := g.documentElements(depth)
	right := g.scan(g.relation(0))
	form := g.choose("join of elements", joinTypes...)
	a, b := g.pair(in.scope, right.scope)
	in.from += fmt.Sprintf(" %s %s ON %s = %s", form, right.from, a, b)
	own := in.scope
	in.scope, in.appendOnly = slices.Concat(own, right.scope), in.appendOnly && right.appendOnly && form == "JOIN"
	if g.sometimes("residual condition on a document", 3) {
		in.from += " AND " + g.predicate(in.scope)
	}
	if g.sometimes("elements that are compared with now()", 4) {
		in.where, in.appendOnly = append(in.where, g.clockCondition(in.scope)), false
	}
	return g.project(g.filtered(in), slices.Concat(g.expressions(own, 3), g.expressions(in.scope, 2)))
}

// documentElements expands a long jsonb or text. Its scope has only parts of those, because reading a whole value prevents its reduction.
func (g *generator) documentElements(depth int) input {
	rows := g.scan(g.relation(depth))
	field := g.expression(jsonb, rows.scope, 0)
	contents := g.expand("'s', $s, 'lines', jsonb_build_array({;$s;$i, $s}), 'tags', jsonb_build_object({;'a', $i})", rows.scope, 0)
	in := g.scan(g.project(rows, []column{
		{fmt.Sprintf("jsonb_build_object('j', %s, %s, 'padding', repeat('x', 300))", field, contents), jsonb},
		{g.expand("concat($s, repeat('y', 300), {'';',z'})", rows.scope, 0), text},
		{"jsonb_typeof(" + field + ") = 'array'", boolean},
		rows.scope.column(g),
	}))
	alias := g.name("r")
	names := strings.NewReplacer("$doc", in.scope[0].sql, "$body", in.scope[1].sql, "$isArray", in.scope[2].sql, "$r", alias)
	call := g.choose("function of a document", "jsonb_array_elements($doc -> 'lines') $r (e)",
		"jsonb_array_elements_text($doc -> 'lines') $r (e)", "jsonb_each($doc -> 'tags') $r (k, e)",
		"jsonb_each_text($doc -> 'tags') $r (k, e)", "string_to_table($body, ',') $r (e)")
	join := g.choose("join with the function of a document", " CROSS JOIN #", " LEFT JOIN # ON true")
	in.from += names.Replace(strings.Replace(join, "#", call, 1))
	in.scope = scope{
		in.scope[3], {"left($r.e::text, 2)", text}, {"($doc -> 'j')", jsonb}, {"($doc ->> 's')", text}, {"left($body, 2)", text},
		{"coalesce($doc #>> '{lines,0}', 'a')", text}, {"(length($body) % 4)", integer},
		{"(CASE WHEN $isArray THEN jsonb_array_length($doc -> 'j') END)", integer}, // its part fails for the other rows
	}
	for i := range in.scope {
		in.scope[i].sql = names.Replace(in.scope[i].sql)
	}
	return in
}

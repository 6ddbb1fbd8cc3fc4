package querygen

import (
	"fmt"
	"slices"
	"strings"
)

// sometimesUnnested joins a set-returning function to in, or none.
func (g *generator) sometimesUnnested(in input) input {
	if g.joins >= maxJoins || !g.sometimes("function in FROM", 8) {
		return in
	}
	return g.unnested(in, g.sometimes("WITH ORDINALITY", 2))
}

// unnested joins a set-returning function to in. The ordinality is the last column.
func (g *generator) unnested(in input, ordinality bool) input {
	g.joins++
	call, columns := g.setFunction(in.scope)
	if ordinality {
		call, columns = call+" WITH ORDINALITY", append(columns, column{"ordinality", bigint})
	}
	alias := g.name("r")
	item := g.choose("LATERAL", "", "LATERAL ") + call + " " + alias + " (" + list(columns) + ")"
	added := qualify(alias, columns)
	if len(added) == 1 && g.sometimes("alias of a function as its value", 2) {
		added[0].sql = alias
	}
	join := g.choose("join with a function", ", #", " CROSS JOIN #", " LEFT JOIN # ON true", " JOIN # ON ?")
	join = strings.Replace(join, "?", added[0].sql+"::text <> '1'", 1)
	in.from, in.scope = in.from+strings.Replace(join, "#", item, 1), slices.Concat(in.scope, added)
	return in
}

func (g *generator) setFunction(s scope) (call string, columns []column) {
	name := g.choose("set function", "jsonb_array_elements", "jsonb_array_elements_text", "jsonb_each", "jsonb_each_text", "string_to_table")
	if name == "string_to_table" {
		return g.expand("string_to_table(left($s, 5), {$s;',';' ';NULL}{;, $s})", s, 1), []column{{"part", text}}
	}
	columns = []column{{"value", jsonb}}
	if strings.HasSuffix(name, "_text") {
		columns[0].kind = text
	}
	wanted, other := "array", "jsonb_build_array({;$s;$i, $j;$s, $s})"
	if strings.HasPrefix(name, "jsonb_each") {
		wanted, other = "object", "jsonb_build_object({;'a', $i;concat($s), $j, 'a', $s})"
		columns = slices.Insert(columns, 0, column{"key", text})
	}
	json := g.expression(jsonb, s, g.IntN(2))
	return fmt.Sprintf("%s(CASE jsonb_typeof(%s) WHEN '%s' THEN %[2]s ELSE %[4]s END)", name, json, wanted, g.expand(other, s, 0)), columns
}

// keyedByOrdinality selects the elements of an updating table with their derived key.
func (g *generator) keyedByOrdinality(in input) relation {
	in = g.unnested(in, true)
	own := in.scope[len(in.scope)-2:]
	r := g.project(in, []column{{own[0].sql + "::text", text}, in.scope.named("id"), in.scope.named("s"), own[1]})
	r.keyed, r.unique = true, r.columns[1:]
	return r
}

// wrappedAggregate returns an aggregate that is more than a call of one of [aggregates].
func (g *generator) wrappedAggregate(in input) column {
	var distinct, filter string
	if !in.noDistinct && g.sometimes("DISTINCT in a wrapped aggregate", 3) {
		distinct = "DISTINCT "
	}
	if g.sometimes("FILTER of a wrapped aggregate", 4) {
		filter = " FILTER (WHERE " + g.expression(boolean, in.scope, 1) + ")"
	}
	name, form := g.choose("wrapped aggregate", "string_agg", "jsonb_agg", "variance of doubles"), "$s"
	switch name {
	case "variance of doubles": // PostgreSQL's last digits depend on the order. The offset keeps them from deciding a tie.
		call := g.expand(dispersions+"("+distinct+"least(abs($f), 100))", in.scope, 1)
		return column{"round(" + call + filter + " * 64 + 0.0123457)", double}
	case "jsonb_agg":
		form = "{$b;$i;$f;round($n, 2);$s;$d;$z}"
	}
	args := []column{{sql: g.expand(form, in.scope, 1)}}
	if name == "string_agg" {
		args = append(args, column{sql: g.expand("{','::text;$s}", in.scope, 0)})
	}
	by := args[:1]
	if distinct == "" {
		by = append(g.keys(in.scope, g.IntN(2)), args...) // tied rows are then indistinguishable
	}
	// Nested aggregates would multiply the length.
	return column{fmt.Sprintf("left(md5(%s(%s%s ORDER BY %s)%s::text), 6)", name, distinct, list(args), g.order(by), filter), text}
}

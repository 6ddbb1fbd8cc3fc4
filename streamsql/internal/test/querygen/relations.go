package querygen

import (
	"fmt"
	"slices"
	"strings"
)

const maxJoins = 3

// relation generates a query whose operators are nested at most depth deep.
func (g *generator) relation(depth int) relation {
	if depth <= 0 {
		if len(g.reusable) > 0 && g.sometimes("relation used twice", 2) {
			return pick(g, g.reusable...)
		}
		return g.table(g.choose("table", "accounts", "accounts", "accounts", "holdings", "holdings", "rates", "notes", "notes", "clicks"))
	}
	var r relation
	switch depth--; g.choose("query", "select", "select", "group", "group", "group", "distinct", "union", "rank", "limit", "distinct on",
		"using", "primary key", "window", "window", "closed windows", "closed windows", "interval join", "temporal join", "over", "over",
		"group by primary key", "expanded documents") {
	case "select":
		r = g.selection(depth)
	case "group":
		r = g.group(g.input(depth), nil)
	case "distinct":
		in := g.input(depth)
		r = g.project(in, g.expressions(in.scope, 1+g.IntN(2)))
		r.sql, r.keyed, r.unique = strings.Replace(r.sql, "SELECT", "SELECT DISTINCT", 1), true, r.columns
	case "union":
		r = g.union(depth)
	case "rank":
		in := g.input(depth)
		r = g.rank(in, g.keys(in.scope, g.IntN(3)))
	case "limit":
		r = g.limit(g.input(depth))
	case "distinct on":
		r = g.distinctOn(g.input(depth))
	case "using":
		r = g.joinUsing(depth)
	case "primary key":
		r = g.primaryKey()
	case "group by primary key":
		r = g.groupedByPrimaryKey(depth)
	case "expanded documents":
		r = g.expandedDocuments(depth)
	case "window":
		r = g.windowed(depth)
	case "over":
		r = g.running(depth)
	case "closed windows":
		r = g.overClosedWindows(depth)
	case "interval join":
		r = g.projectPairs(g.intervalJoin(depth, joinTypes...))
	case "temporal join":
		r = g.projectPairs(g.temporalJoin(depth))
	}
	g.observe(r)
	return r
}

// input is a FROM clause with the conjuncts of its WHERE clause.
type input struct {
	from       string
	where      []string
	scope      scope
	appendOnly bool
	noDistinct bool // DISTINCT aggregates are not accepted
}

func (in input) String() string { return " FROM " + in.from + conjunction(" WHERE ", in.where) }

func conjunction(keyword string, conjuncts []string) string {
	if len(conjuncts) == 0 {
		return ""
	}
	return keyword + strings.Join(conjuncts, " AND ")
}

func (g *generator) scan(r relation) input {
	from, s := g.from(r)
	return input{from: from, scope: s, appendOnly: r.appendOnly}
}

func (g *generator) filtered(in input) input {
	if g.sometimes("WHERE", 3) {
		in.where = append(in.where, g.predicate(in.scope))
	}
	return in
}

func (g *generator) input(depth int) input {
	in := g.filtered(g.sometimesUnnested(g.joined(g.scan(g.relation(depth)), depth)))
	if g.joins < maxJoins && g.sometimes("correlated subquery in WHERE", 8) {
		in.where, in.appendOnly = append(in.where, g.correlatedCondition(in.scope, depth-1)), false
	}
	if g.joins < maxJoins && g.sometimes("correlated IN", 16) {
		in.where, in.appendOnly = append(in.where, g.correlatedIn(in.scope, depth-1)), false
	}
	if g.sometimes("comparison with now()", 7) {
		in.where, in.appendOnly = append(in.where, g.clockCondition(in.scope)), false
	}
	for g.joins < maxJoins && g.sometimes("subquery in WHERE", 6) {
		in.where, in.appendOnly = append(in.where, g.subquery(in.scope.column(g), depth-1)), false
	}
	return in
}

// project selects expressions under new names.
func (g *generator) project(in input, expressions []column) relation {
	r := relation{appendOnly: in.appendOnly}
	var items []string
	for _, e := range expressions {
		c := column{g.name("c"), e.kind}
		r.columns, items = append(r.columns, c), append(items, e.sql+" AS "+c.sql)
	}
	r.sql = "SELECT " + strings.Join(items, ", ") + in.String()
	return r
}

func (g *generator) selection(depth int) relation {
	in := g.input(depth)
	outputs := g.expressions(in.scope, 2+g.IntN(4))
	if g.sometimes("correlated subquery in SELECT", 3) {
		outputs, in.appendOnly = append(outputs, g.correlatedValue(in.scope, depth-1)), false
	}
	if g.sometimes("subquery in SELECT", 5) {
		inner := g.filtered(g.scan(g.relation(depth - 1)))
		value := g.aggregate(inner)
		value.sql = "(SELECT " + value.sql + inner.String() + pick(g, "", "", " HAVING count(*) > 6", " HAVING count(*) < 6") + ")"
		outputs = append(outputs, pick(g, value, value, column{"EXISTS " + value.sql, boolean}))
		in.appendOnly = false
	}
	return g.project(in, outputs)
}

// projectPairs selects at least one column of each side of a join.
func (g *generator) projectPairs(in input) relation {
	return g.project(in, append(g.expressions(in.scope, 3), in.scope[0], in.scope[len(in.scope)-2]))
}

func (g *generator) primaryKey() relation {
	in := g.filtered(g.scan(g.table(pick(g, "accounts", "holdings"))))
	if g.sometimes("join that keeps a key", 2) {
		right := g.scan(g.table("accounts"))
		in.from += fmt.Sprintf(" %s %s ON %s = %s", pick(g, joinTypes[:2]...), right.from, in.scope.named("i").sql, right.scope.named("id").sql)
		in.scope = append(in.scope, right.scope...)
	}
	if g.sometimes("key with an ordinality", 3) {
		return g.keyedByOrdinality(in)
	}
	id := in.scope.named("id")
	if g.sometimes("key through an equal column", 2) {
		other := g.scan(g.table("accounts"))
		in.from += fmt.Sprintf(" JOIN %s ON %s = %s", other.from, id.sql, other.scope.named("id").sql)
		id = other.scope.named("id")
	}
	r := g.project(in, append(g.expressions(in.scope, 3), id, in.scope.named("s")))
	r.keyed, r.unique = true, r.columns[3:]
	return r
}

// groupedByPrimaryKey selects columns that GROUP BY does not list.
func (g *generator) groupedByPrimaryKey(depth int) relation {
	name := pick(g, "accounts", "holdings")
	in := g.scan(g.table(name))
	own, keys := in.scope, []column{in.scope.named("id")}
	if name == "holdings" {
		keys = append(keys, own.named("s"))
	}
	in = g.filtered(g.joined(in, depth))
	r := g.project(in, slices.Concat(keys, g.expressions(own, 3), []column{g.aggregate(in)}))
	r.sql += " GROUP BY " + list(keys)
	if g.sometimes("HAVING on a column that the key determines", 4) {
		r.sql += " HAVING " + g.predicate(own)
	}
	r.keyed, r.unique = true, r.columns[:len(keys)]
	return r
}

// group aggregates by the given window columns, which come first in the result, and by random keys.
func (g *generator) group(in input, window []column) relation {
	keys := slices.Concat(window, g.keys(in.scope, pick(g, 0, 1, 1, 2)))
	return g.groupBy(in, keys, len(window) == 0)
}

func (g *generator) groupBy(in input, keys []column, subqueries bool) relation {
	outputs := slices.Clone(keys)
	for range 1 + g.IntN(3) {
		outputs = append(outputs, g.aggregate(in))
	}
	if g.sometimes("wrapped aggregate", 3) {
		outputs = append(outputs, g.wrappedAggregate(in))
	}
	if !in.noDistinct && g.sometimes("distinct counts that share a set", 8) {
		call := "count(DISTINCT " + g.keys(in.scope, 1)[0].sql + ")"
		for range 2 {
			outputs = append(outputs, column{call + " FILTER (WHERE " + g.expression(boolean, in.scope, 1) + ")", bigint})
		}
		outputs = append(outputs, column{call, bigint})
	}
	if g.sometimes("expression over aggregates", 3) {
		outputs = append(outputs, g.expressions(outputs, 1)...)
	}
	r := g.project(in, outputs)
	r.appendOnly, r.keyed, r.unique = false, true, r.columns[:len(keys)]
	var having []string
	if len(keys) > 0 {
		r.sql += " GROUP BY " + list(g.references("GROUP BY", keys, r.columns))
	}
	if g.sometimes("HAVING", 5) {
		having = append(having, g.predicate(append(outputs, g.aggregate(in))))
	}
	if subqueries && g.sometimes("subquery in HAVING", 10) {
		having, r.keyed = append(having, g.subquery(g.aggregate(in), 0)), false
	}
	if subqueries && len(keys) > 0 && slices.Contains(in.scope, keys[0]) && g.sometimes("correlated subquery in HAVING", 8) {
		having = append(having, g.correlatedCondition(keys[:1], 0))
	}
	r.sql += conjunction(" HAVING ", having)
	return r
}

// references refers to the first expressions of a select list in one of the ways that a clause allows.
func (g *generator) references(clause string, expressions, outputs []column) []column {
	references := slices.Clone(expressions)
	for i := range references {
		switch g.choose(clause, "expression", "alias", "position") {
		case "alias":
			references[i] = outputs[i]
		case "position":
			references[i].sql = fmt.Sprint(i + 1)
		}
	}
	return references
}

func (g *generator) aggregate(in input) column {
	form := g.choose("aggregate", aggregates...)
	call := g.expand(form[2:], in.scope, g.IntN(2))
	if call != "count(*)" && !in.noDistinct && g.sometimes("DISTINCT aggregate", 4) {
		call = strings.Replace(call, "(", "(DISTINCT ", 1)
	}
	if g.sometimes("FILTER", 5) {
		call += " FILTER (WHERE " + g.expression(boolean, in.scope, 1) + ")"
	}
	return column{call, kind(form[0])}
}

func (g *generator) union(depth int) relation {
	in := g.input(depth)
	r := g.project(in, g.expressions(in.scope, 1+g.IntN(3)))
	for range pick(g, 1, 1, 2) {
		in = g.filtered(g.scan(g.relation(g.IntN(depth + 1))))
		var outputs []column
		for _, c := range r.columns {
			outputs = append(outputs, column{g.expression(g.narrower(c.kind), in.scope, g.IntN(2)), c.kind})
		}
		operator := g.choose("set operation", "UNION", "UNION ALL")
		r.sql += " " + operator + " " + g.project(in, outputs).sql
		r.appendOnly = r.appendOnly && in.appendOnly
	}
	if g.sometimes("LIMIT of a union", 6) {
		r.sql, r.appendOnly = r.sql+" ORDER BY "+g.order(r.columns)+" LIMIT 5", false
	}
	return r
}

func (g *generator) order(by []column) string {
	by = slices.Clone(by)
	for i := range by {
		by[i].sql += g.choose("direction", "", " ASC", " DESC") + g.choose("nulls", "", "", " NULLS FIRST", " NULLS LAST")
	}
	return list(by)
}

// rank keeps the first rows of each partition.
func (g *generator) rank(in input, partition []column) relation {
	outputs, by := g.keys(in.scope, 2), g.keys(in.scope, 1)
	function, over := g.choose("ranking", "row_number", "rank"), ""
	if function == "row_number" {
		by = append(by, outputs...) // tied rows are then indistinguishable
	}
	if len(partition) > 0 {
		over = "PARTITION BY " + list(partition) + " "
	}
	number := column{fmt.Sprintf("%s() OVER (%sORDER BY %s)", function, over, g.order(by)), bigint}
	inner := g.project(in, slices.Concat(outputs, partition, []column{number}))
	last := len(inner.columns) - 1
	bound := g.choose("rank bound", "# = 1", "# <= 1", "# <= 2", "# < 4", "3 >= #", "# = 2", "# BETWEEN 2 AND 4", "# > 1 AND # <= 3")
	outer := g.filtered(input{
		from: "(" + inner.sql + ") ranked", scope: inner.columns, where: []string{strings.ReplaceAll(bound, "#", inner.columns[last].sql)},
	})
	if g.sometimes("rank not selected", 3) {
		r := g.project(outer, inner.columns[:last])
		r.keyed = function == "row_number" && bound == "# = 1"
		return r
	}
	r := relation{sql: "SELECT " + g.choose("star", "*", "ranked.*") + outer.String(), columns: inner.columns}
	if function == "row_number" {
		r.keyed, r.unique = true, r.columns[len(outputs):]
	}
	return r
}

func (g *generator) limit(in input) relation {
	outputs := g.keys(in.scope, 3)
	r := g.project(in, outputs)
	by := append(g.keys(in.scope, g.IntN(2)), g.references("ORDER BY", outputs, r.columns)...)
	clause := g.choose("limit", "LIMIT 1", "LIMIT 5", "LIMIT 4 OFFSET 2", "FETCH FIRST 3 ROWS ONLY", "FETCH FIRST 3 ROWS WITH TIES")
	if clause == "FETCH FIRST 3 ROWS WITH TIES" {
		by = by[:1]
	}
	r.sql, r.appendOnly = r.sql+" ORDER BY "+g.order(by)+" "+clause, false
	return r
}

func (g *generator) distinctOn(in input) relation {
	keys := g.keys(in.scope, 1+g.IntN(2))
	outputs := slices.Concat(keys, g.keys(in.scope, 2))
	r := g.project(in, outputs)
	r.sql = strings.Replace(r.sql, "SELECT", "SELECT DISTINCT ON ("+list(keys)+")", 1) + " ORDER BY " + g.order(outputs)
	r.appendOnly, r.keyed, r.unique = false, true, r.columns[:len(keys)]
	return r
}

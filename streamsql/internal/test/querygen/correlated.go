package querygen

import "fmt"

// correlatedInput returns the input of a subquery that refers to the columns of outer.
func (g *generator) correlatedInput(outer scope, depth int) input {
	g.joins++
	in := g.filtered(g.scan(g.relation(depth)))
	for range pick(g, 1, 1, 1, 2) {
		a, b := g.pair(outer, in.scope)
		in.where = append(in.where, pick(g, a+" = "+b, b+" = "+a))
	}
	return in
}

// correlatedValue returns a correlated subquery for a select list.
func (g *generator) correlatedValue(outer scope, depth int) column {
	if g.sometimes("correlated condition as a value", 4) {
		return column{"(" + g.correlatedCondition(outer, depth) + ")", boolean}
	}
	in := g.correlatedInput(outer, depth)
	value := g.aggregate(in)
	value.sql = "(SELECT " + value.sql + in.String() + pick(g, "", "", " HAVING count(*) > 1", " HAVING count(*) < 2") + ")"
	return value
}

func (g *generator) correlatedCondition(outer scope, depth int) string {
	in := g.correlatedInput(outer, depth)
	form := g.choose("correlated subquery", "EXISTS (SELECT *%s)", "EXISTS (SELECT 1%s)", "NOT EXISTS (SELECT 1%s)",
		"EXISTS (SELECT 1%s HAVING count(*) <> 1)", "EXISTS (SELECT 1%s LIMIT 1)", "2 > (SELECT count(*)%s)", "grouped")
	if form == "grouped" {
		return fmt.Sprintf("NOT EXISTS (SELECT 1%s GROUP BY %s HAVING count(*) > 1)", in, in.scope.column(g).sql)
	}
	return fmt.Sprintf(form, in)
}

// correlatedIn returns a whole condition of WHERE.
func (g *generator) correlatedIn(outer scope, depth int) string {
	in, x := g.correlatedInput(outer, depth), outer.column(g)
	y := g.expression(g.narrower(x.kind), in.scope, 0)
	switch form := g.choose("correlated IN", "IN", "= ANY", "NOT IN", "<> ALL", "grouped"); form {
	case "grouped":
		return fmt.Sprintf("1 IN (SELECT count(*)%s GROUP BY %s)", in, in.scope.column(g).sql)
	case "NOT IN", "<> ALL":
		in.where = append(in.where, y+" IS NOT NULL")
		return fmt.Sprintf("coalesce(%s, %s) %s (SELECT %s%s)", x.sql, g.literal(x.kind), form, y, in)
	default:
		return fmt.Sprintf("%s %s (SELECT %s%s)", x.sql, form, y, in)
	}
}

package querygen

import (
	"fmt"
	"slices"
	"strings"
)

var joinTypes = []string{"JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"}

// joined joins further relations to in, or none.
func (g *generator) joined(in input, depth int) input {
	for g.joins < maxJoins && g.sometimes("join", 3) {
		g.joins++
		right := g.scan(g.relation(g.IntN(depth + 1)))
		a, b := g.pair(in.scope, right.scope)
		form, operator := g.choose("join", slices.Concat(joinTypes, joinTypes, []string{",", "CROSS JOIN"})...), "="
		if form != "FULL JOIN" { // PostgreSQL needs an equality there
			operator = g.choose("join operator", "=", "=", "=", "=", "=", "<", "IS NOT DISTINCT FROM")
		}
		on := []string{a + " " + operator + " " + b}
		if g.sometimes("composite join key", 8) {
			a, b = g.pair(in.scope, right.scope)
			on = append(on, b+" = "+a)
		}
		both := slices.Concat(in.scope, right.scope)
		if g.sometimes("residual join condition", 3) {
			on = append(on, g.predicate(pick(g, both, in.scope, right.scope)))
		}
		in.from, in.scope = in.from+" "+form+" "+right.from, both
		in.appendOnly = in.appendOnly && right.appendOnly && !slices.Contains(joinTypes[1:], form)
		if form == "," || form == "CROSS JOIN" {
			in.where = append(in.where, on...)
			break // a later ON clause could not refer to the tables before a comma
		}
		in.from += conjunction(" ON ", on)
	}
	return in
}

// pair returns an expression of each scope. They are comparable, and often equal.
func (g *generator) pair(left, right scope) (string, string) {
	for range 20 {
		a, b := left.column(g), right.column(g)
		// PostgreSQL cannot hash a date against a timestamp, which its FULL JOIN requires.
		switch {
		case a.kind == g.narrower(b.kind):
			return a.sql + dialects("", "::"+types[b.kind].name), b.sql
		case b.kind == g.narrower(a.kind):
			return a.sql, b.sql + dialects("", "::"+types[a.kind].name)
		}
	}
	return "(" + left.column(g).sql + " IS NULL)", "(" + right.column(g).sql + " IS NULL)"
}

func (g *generator) joinUsing(depth int) relation {
	g.joins++
	left, right := g.scan(g.relation(depth)), g.scan(g.relation(0))
	key := left.scope.column(g)
	other := column{g.expression(g.narrower(key.kind), right.scope, 0), key.kind}
	l, r := g.project(left, []column{key, left.scope.column(g)}), g.project(right, []column{right.scope.column(g), other})
	form, using := g.choose("USING", joinTypes...), " USING ("+l.columns[0].sql+")"
	columns := append(l.columns, r.columns[0])
	from := fmt.Sprintf("(%s) a %s (%s) b (%s, %s)%s", l.sql, form, r.sql, r.columns[0].sql, l.columns[0].sql, using)
	if g.joins < maxJoins && g.sometimes("second USING", 2) {
		g.joins++
		third, shared := g.scan(g.relation(0)), pick(g, columns...)
		c := g.project(third, []column{third.scope.column(g), {g.expression(shared.kind, third.scope, 0), shared.kind}})
		from += fmt.Sprintf(" %s (%s) c (%s, %s) USING (%[4]s)", g.choose("USING", joinTypes...), c.sql, c.columns[0].sql, shared.sql)
		others := slices.DeleteFunc(slices.Clone(columns), func(c column) bool { return c == shared })
		columns = slices.Concat([]column{shared}, others, c.columns[:1])
	}
	return relation{sql: "SELECT *" + g.filtered(input{from: from, scope: columns}).String(), columns: columns}
}

// subquery returns a condition on x that has an uncorrelated subquery.
func (g *generator) subquery(x column, depth int) string {
	g.joins++
	in := g.filtered(g.scan(g.relation(depth)))
	y := g.expression(g.narrower(x.kind), in.scope, 0)
	form := g.choose("subquery", "IN", "IN", "NOT IN", "EXISTS", "NOT EXISTS", "aggregate", "count", "LIMIT 1")
	if strings.HasPrefix(form, "NOT") || form == "count" {
		// Few rows pass, so the subquery alternates between empty and not empty.
		c := in.scope.column(g)
		in.where = append(in.where, c.sql+" = "+g.literal(c.kind))
	}
	operator := g.choose("comparison with a subquery", ">=", ">=", ">", "<>", "=", "IS DISTINCT FROM")
	switch {
	case form == "IN":
		return fmt.Sprintf("%s IN (SELECT %s%s)", x.sql, y, in)
	case form == "NOT IN":
		in.where = append(in.where, y+" IS NOT NULL")
		return fmt.Sprintf("coalesce(%s, %s) NOT IN (SELECT %s%s)", x.sql, g.literal(x.kind), y, in)
	case strings.HasSuffix(form, "EXISTS"):
		return fmt.Sprintf("%s (SELECT %s%s%s)", form, pick(g, "1", "*"), in, pick(g, "", " LIMIT 1"))
	case form == "count":
		return fmt.Sprintf("(%s IS NULL OR (SELECT count(*)%s) < 3)", x.sql, in)
	case form == "aggregate" && x.kind != boolean:
		return fmt.Sprintf("%s %s (SELECT min(%s)%s)", x.sql, operator, y, in)
	}
	return fmt.Sprintf("%s %s (SELECT %s%s ORDER BY 1 LIMIT 1)", x.sql, operator, y, in)
}

func (g *generator) intervalJoin(depth int, forms ...string) input {
	g.joins++
	left, right := g.scan(g.timed(depth)), g.scan(g.timed(depth-1))
	bounds := g.choose("time bounds",
		"$r BETWEEN $l - INTERVAL '3 seconds' AND $l + INTERVAL '5 seconds'", "$r >= $l AND $r < $l + INTERVAL '10 seconds'",
		"$l > $r + INTERVAL '1 second' AND $l - INTERVAL '9 seconds' <= $r", "$r > $l + INTERVAL '2 s' AND $r <= $l + INTERVAL '12 s'", "$l = $r")
	on := []string{strings.NewReplacer("$l", left.scope.named("ts").sql, "$r", right.scope.named("ts").sql).Replace(bounds)}
	form := g.choose("interval join", append([]string{","}, forms...)...)
	if form == "FULL JOIN" || !g.sometimes("interval join without a key", 4) {
		on = append(on, left.scope.named("i").sql+" = "+right.scope.named(pick(g, "i", "l")).sql)
	}
	in := input{from: left.from + " " + form + " " + right.from, scope: slices.Concat(left.scope, right.scope), appendOnly: true}
	if g.sometimes("residual condition of an interval join", 3) {
		on = append(on, g.predicate(in.scope))
	}
	if form == "," {
		in.where = on
	} else {
		in.from += conjunction(" ON ", on)
	}
	return g.filtered(in)
}

func (g *generator) temporalJoin(depth int) input {
	in := g.scan(g.events(depth))
	right, alias := g.table(g.choose("temporal table", "rates", "lookup")), g.name("r")
	item := "lookup" + dialects(" FOR SYSTEM_TIME AS OF proctime()", "")
	if ts := in.scope.named("ts").sql; right.name == "rates" {
		item = dialects("rates FOR SYSTEM_TIME AS OF "+ts, fmt.Sprintf(`LATERAL (SELECT * FROM (
			SELECT DISTINCT ON (%s) * FROM versions WHERE ts <= %s ORDER BY %[1]s, ts DESC) latest WHERE deleted IS NULL)`, g.key("rates"), ts))
	}
	on := []string{in.scope.named(pick(g, "i", "l")).sql + " = " + alias + ".id"}
	if g.composite {
		on = append(on, alias+".s = "+in.scope.named("s").sql)
	}
	in.scope = append(in.scope, qualify(alias, right.columns)...)
	if g.sometimes("residual condition of a temporal join", 3) {
		on = append(on, g.predicate(in.scope))
	}
	in.from += fmt.Sprintf(" %s %s %s%s", g.choose("temporal join", "JOIN", "LEFT JOIN"), item, alias, conjunction(" ON ", on))
	return g.filtered(in)
}

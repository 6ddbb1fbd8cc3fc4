package querygen

import (
	"fmt"
	"slices"
	"strings"
)

// running selects lag and aggregates with OVER.
func (g *generator) running(depth int) relation {
	var in input
	var ts column
	var window []column
	switch g.choose("input of OVER", "events", "events", "closed windows", "rows of windows", "interval join") {
	case "events":
		in = g.filtered(g.scan(g.events(depth)))
		ts = in.scope.named("ts")
	case "closed windows":
		in = g.scan(closed(g.finalResults(depth, g.window())))
		ts = in.scope[g.IntN(2)]
	case "rows of windows":
		in, window = g.assign(g.events(depth), column{"ts", g.eventTime}, g.window())
		ts = in.scope.named("ts")
	case "interval join":
		in = g.intervalJoin(0, joinTypes[:2]...)
		ts = in.scope.named("ts")
	}
	// The functions see only these columns, so rows that tie in all of them are indistinguishable.
	visible := input{scope: scope{ts, in.scope.column(g), in.scope.column(g), in.scope.column(g)}, noDistinct: true}
	partition := "PARTITION BY " + list(slices.Concat(window, visible.scope[1:1+g.IntN(2)], []column{{sql: "0::int"}}))
	if window == nil && g.sometimes("OVER without a partition", 4) {
		partition = ""
	}
	byTime := partition + " ORDER BY " + ts.sql
	total, name := byTime+", "+g.order(visible.scope[1:]), g.name("w")
	outputs := slices.Clone(visible.scope)
	for range 2 + g.IntN(3) {
		outputs = append(outputs, g.overCall(visible, byTime, pick(g, total, name)))
	}
	r := g.project(in, outputs)
	r.sql += fmt.Sprintf(" WINDOW %s AS (%s)", name, total)
	return r
}

// overCall returns a function with OVER. It uses the window byTime only if the order of peers does not matter, and otherwise total.
func (g *generator) overCall(in input, byTime, total string) column {
	if g.sometimes("lag", 4) {
		c := in.scope.column(g)
		args := pick(g, "", ", 0", ", 2", ", 3, "+g.expression(g.narrower(c.kind), in.scope, 0))
		if strings.Contains(total, " ") {
			total = "(" + total + ")"
		}
		return column{fmt.Sprintf("lag(%s%s) OVER %s", c.sql, args, total), c.kind}
	}
	call := g.aggregate(in)
	frame := g.choose("frame", "", "RANGE CURRENT ROW", "RANGE '4 s' PRECEDING", "RANGE '3.0005 s' PRECEDING",
		"RANGE BETWEEN INTERVAL '10 s' PRECEDING AND CURRENT ROW", "ROWS UNBOUNDED PRECEDING", "ROWS CURRENT ROW", "ROWS 1 PRECEDING",
		"ROWS BETWEEN 3 PRECEDING AND CURRENT ROW")
	window := pick(g, byTime, total)
	if strings.HasPrefix(frame, "ROWS") {
		window = total
	} else if strings.Contains(frame, "PRECEDING") {
		window = byTime
	}
	call.sql += " OVER (" + window + " " + frame + ")"
	return call
}

// deduplicated keeps the first event with each i and s, with the columns i, l, ts and s.
func (g *generator) deduplicated(in input) string {
	i, l, ts, s := in.scope.named("i").sql, in.scope.named("l").sql, in.scope.named("ts").sql, in.scope.named("s").sql
	return fmt.Sprintf("SELECT i, l, ts, s FROM (SELECT %s, %s, %s, %s, "+
		"count(*) OVER (PARTITION BY %[1]s, %[4]s ORDER BY %[3]s, %[2]s ROWS UNBOUNDED PRECEDING) AS copy%[5]s) numbered WHERE copy = 1",
		i, l, ts, s, in)
}

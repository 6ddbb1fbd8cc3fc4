package querygen

import (
	"fmt"
	"slices"
)

// window is a tumbling window if its slide equals its size, and otherwise a hopping one. All are in seconds.
type window struct{ slide, size, offset int }

func (g *generator) window() window {
	if g.choose("window", "tumble", "hop") == "hop" {
		return pick(g, window{5, 10, 0}, window{3, 9, 0}, window{4, 10, 0}, window{10, 20, 5})
	}
	return pick(g, window{5, 5, 0}, window{7, 7, 0}, window{10, 10, 0}, window{15, 15, 2}, window{86400, 86400, 0})
}

// events returns an append-only relation with the event time column ts, and at least the columns i, l and s.
func (g *generator) events(depth int) relation {
	if depth <= 0 {
		return g.table(pick(g, "clicks", "orders"))
	}
	r := relation{columns: []column{{"i", integer}, {"l", bigint}, {"ts", g.eventTime}, {"s", text}}, appendOnly: true}
	branch := func(in input) string {
		kept := []column{in.scope.named("i"), in.scope.named("l"), in.scope.named("ts")}
		return fmt.Sprintf("SELECT %s, %s AS s%s", list(kept), g.expression(text, in.scope, 1), in)
	}
	switch g.choose("events", "table", "select", "unnest", "union", "temporal join", "deduplicated") {
	case "table":
		return g.events(0)
	case "select":
		r.sql = branch(g.filtered(g.scan(g.events(depth - 1))))
	case "unnest":
		r.sql = branch(g.filtered(g.unnested(g.scan(g.events(depth-1)), false)))
	case "deduplicated":
		r.sql = g.deduplicated(g.scan(g.events(depth - 1)))
	case "union":
		r.sql = branch(g.scan(g.events(depth-1))) + " UNION ALL " + branch(g.filtered(g.scan(g.events(0))))
	case "temporal join":
		r.sql = branch(g.temporalJoin(depth - 1))
	}
	g.observe(r)
	return r
}

// timed is like events, but ts may only be within a known distance of the event time.
func (g *generator) timed(depth int) relation {
	if depth <= 0 || g.IntN(2) == 0 {
		return g.events(depth)
	}
	var in input
	var ts, i column
	switch g.choose("derived time", "window bound", "session end", "interval join") {
	case "window bound":
		in = g.scan(closed(g.finalResults(depth-1, g.window())))
		ts, i = in.scope[g.IntN(2)], in.scope[2]
	case "session end":
		in = g.scan(closed(g.sessions(depth - 1)))
		ts, i = in.scope[1], column{g.expression(integer, in.scope, 0), integer}
	case "interval join":
		in = g.intervalJoin(depth-1, "JOIN")
		if g.sometimes("time of the right side", 2) {
			slices.Reverse(in.scope)
		}
		ts, i = in.scope.named("ts"), in.scope.named("i")
	}
	r := relation{columns: []column{{"i", integer}, {"l", bigint}, {"ts", g.eventTime}}, appendOnly: true}
	r.sql = fmt.Sprintf("SELECT %s AS i, %s AS l, %s AS ts%s", i.sql, g.expression(bigint, in.scope, 0), ts.sql, in)
	g.observe(r)
	return r
}

// assign applies a window function to r. It returns window_start and window_end apart from the other columns.
func (g *generator) assign(r relation, at column, w window) (input, []column) {
	r, alias := g.declare(r), g.name("r")
	call := fmt.Sprintf("hop(%s, %s, INTERVAL '%d seconds', INTERVAL '%d seconds')", r.name, at.sql, w.slide, w.size)
	if w.slide == w.size {
		call = fmt.Sprintf("tumble(%s, %s, INTERVAL '%d seconds')", r.name, at.sql, w.size)
	}
	if w.offset != 0 {
		call = fmt.Sprintf("%s, INTERVAL '%d seconds')", call[:len(call)-1], w.offset)
	}
	plain := fmt.Sprintf(`(SELECT *, window_start + '%[4]d s' AS window_end FROM %[1]s LEFT JOIN
		generate_series(date_bin('%[3]d s', %[2]s, '1970-01-01 00:00:%02[5]d'), %[2]s - INTERVAL '%[4]d s' + '1 us', '-%[3]d s')
		window_start ON true)`,
		r.name, at.sql, w.slide, w.size, w.offset)
	in := input{from: dialects(call, plain) + " " + alias, scope: qualify(alias, r.columns), appendOnly: r.appendOnly}
	return g.filtered(in), bounds(alias, at.kind)
}

func bounds(alias string, k kind) []column {
	return qualify(alias, []column{{"window_start", k}, {"window_end", k}})
}

func (g *generator) windowed(depth int) relation {
	var source relation
	form := g.choose("windowed input", "watermark", "watermark", "no watermark", "session")
	switch form {
	case "session":
		return g.sometimesClosed(g.sessions(depth))
	case "watermark":
		source = g.timed(depth)
	default:
		source = g.table(g.choose("table without a watermark", "notes", "accounts"))
	}
	in, keys := g.assign(source, column{"ts", g.eventTime}, g.window())
	in = g.sometimesUnnested(in)
	if g.sometimes("window without grouping", 6) {
		return g.project(in, append(keys, g.expressions(in.scope, 2)...))
	}
	if g.sometimes("top N of the rows of a window", 8) {
		return g.rank(in, keys)
	}
	r := g.group(in, pick(g, keys, keys[:1], keys[1:]))
	if form == "watermark" {
		return g.sometimesClosed(r)
	}
	return r
}

func closed(r relation) relation {
	r.closed, r.appendOnly = true, true
	return r
}

func (g *generator) sometimesClosed(r relation) relation {
	if g.sometimes("EMIT ON WINDOW CLOSE", 2) {
		return closed(r)
	}
	return r
}

// sessions aggregates session windows. Their bounds come from event time, which has whole milliseconds.
func (g *generator) sessions(depth int) relation {
	r, alias, gap := g.declare(g.events(depth)), g.name("r"), pick(g, 2, 3, 6)
	keys := []column{{"i", integer}, {"s", text}}[:g.IntN(3)]
	in := g.filtered(input{scope: qualify(alias, r.columns), noDistinct: true})
	passing := fmt.Sprintf("(SELECT * FROM %s %s%s) passing", r.name, alias, conjunction(" WHERE ", in.where))
	partition := list(append([]column{{sql: "0::int"}}, keys...))
	plain := fmt.Sprintf(`(SELECT *, min(ms) OVER w AS window_start, max(ms) OVER w + '%[2]d s' AS window_end FROM (
		SELECT *, count(*) FILTER (WHERE opens) OVER (PARTITION BY %[3]s ORDER BY ms) AS number FROM (
			SELECT *, ms - lag(ms) OVER (PARTITION BY %[3]s ORDER BY ms) > '%[2]d s' AS opens FROM %[1]s, date_trunc('milliseconds', ts) ms
		) gaps) numbered WINDOW w AS (PARTITION BY %[3]s, number))`, passing, gap, partition)
	call := fmt.Sprintf("session(%s, ts, INTERVAL '%d seconds')", r.name, gap)
	in.from = dialects(call, plain) + " " + alias
	return g.groupBy(in, append(bounds(alias, g.eventTime), qualify(alias, keys)...), false)
}

// finalResults returns closed windows. The first columns are window_start, window_end and an integer key.
func (g *generator) finalResults(depth int, w window) relation {
	in, keys := g.assign(g.events(depth), column{"ts", g.eventTime}, w)
	r := closed(g.groupBy(in, append(keys, in.scope.named("i")), false))
	g.observe(r)
	// The clause of the enclosing statement also closes the windows of its subqueries.
	r.closed = !g.sometimes("windows closed by the outer query", 3)
	return r
}

// overClosedWindows returns a query over the final results of windows.
func (g *generator) overClosedWindows(depth int) relation {
	needsClause := false
	read := func(r relation) input {
		if r.closed {
			return g.scan(r)
		}
		needsClause = true
		alias := g.name("r")
		return input{from: "(" + r.sql + ") " + alias, scope: qualify(alias, r.columns)}
	}
	form := g.choose("over closed windows", "cascade", "group", "top N", "join")
	if form == "cascade" {
		first := closed(g.finalResults(depth, pick(g, window{5, 5, 0}, g.window())))
		return g.sometimesClosed(g.group(g.assign(first, first.columns[g.IntN(2)], g.window())))
	}
	w := g.window()
	in := read(g.finalResults(depth, w))
	keys := pick(g, in.scope[:2], in.scope[:1], in.scope[1:2])
	switch form {
	case "group":
		return g.sometimesClosed(g.group(g.filtered(in), keys))
	case "top N":
		return g.sometimesClosed(g.rank(g.filtered(in), keys))
	}
	right := read(g.finalResults(0, w))
	var on []string
	for _, i := range pick(g, []int{0}, []int{0, 2}, []int{1, 2}, []int{0, 1, 2}) {
		on = append(on, in.scope[i].sql+" = "+right.scope[i].sql)
	}
	in.scope = slices.Concat(in.scope, right.scope)
	if g.sometimes("residual condition of a window join", 3) {
		on = append(on, g.predicate(in.scope))
	}
	in.from += " " + g.choose("window join", joinTypes...) + " " + right.from + conjunction(" ON ", on)
	r := g.project(in, in.scope)
	r.closed, r.appendOnly = needsClause, true
	return r
}

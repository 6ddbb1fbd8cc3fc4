package querygen

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/test/pgoracle"
)

// Query is one query in both dialects.
type Query struct {
	Job      pgoracle.Job
	Postgres string // creates the final tables and the view "result"
	// Prefixes has statements to run in order. After the one at index i, the tables have the first i records of the input.
	Prefixes []string
}

// Case is everything that a seed determines.
type Case struct {
	Query
	Partitions int
	Parts      []Query // the subqueries, innermost first; the first that fails locates a fault
	// Choices has every alternative that the generator had, and whether it took it.
	Choices map[string]bool
}

// column is a column or an expression.
type column struct {
	sql  string
	kind kind
}

// relation is a query with the properties that the generator relies on.
type relation struct {
	sql        string
	name       string // of the table, view or CTE, if it has one
	columns    []column
	appendOnly bool
	closed     bool     // the statement needs EMIT ON WINDOW CLOSE
	keyed      bool     // Weir derives a key
	unique     []column // usable as the key option
}

type view struct{ name, definition string }

type generator struct {
	*rand.Rand
	choices   map[string]bool
	names     int
	joins     int // limited, because each multiplies the rows
	eventTime kind
	micros    bool // event time columns have fractions of a millisecond
	composite bool // the tables of temporal joins have two key columns
	tables    []*table
	views     []view
	ctes      []string
	reusable  []relation
	parts     []Query
}

// Generate returns the case of a seed.
func Generate(seed uint64) Case {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), choices: map[string]bool{}}
	g.eventTime, g.micros = pick(g, timestamp, timestampTZ), g.sometimes("microseconds", 4)
	g.composite = g.sometimes("composite temporal key", 4)
	g.relation(pick(g, 1, 2, 2, 3))
	last := len(g.parts) - 1
	return Case{Query: g.parts[last], Parts: g.parts[:last], Partitions: pick(g, 1, 2, 2, 3), Choices: g.choices}
}

func pick[T any](g *generator, from ...T) T { return from[g.IntN(len(from))] }

// choose picks an alternative of a construct, and records it for the coverage test.
func (g *generator) choose(construct string, alternatives ...string) string {
	chosen := pick(g, alternatives...)
	for _, a := range alternatives {
		name := construct + ": " + a
		g.choices[name] = g.choices[name] || a == chosen
	}
	return chosen
}

// sometimes chooses a construct once in n times.
func (g *generator) sometimes(construct string, n int) bool {
	chosen := g.IntN(n) == 0
	g.choices[construct] = g.choices[construct] || chosen
	return chosen
}

func (g *generator) name(prefix string) string {
	g.names++
	return fmt.Sprint(prefix, g.names)
}

// dialects marks text that differs between Weir and PostgreSQL. Marks do not nest.
func dialects(weir, postgres string) string { return "\x00" + weir + "\x00" + postgres + "\x00" }

// split resolves the marks of [dialects].
func split(sql string) (weir, postgres string) {
	for i, part := range strings.Split(sql, "\x00") {
		if i%3 != 2 {
			weir += part
		}
		if i%3 != 1 {
			postgres += part
		}
	}
	return weir, postgres
}

func list(columns []column) string {
	items := make([]string, len(columns))
	for i, c := range columns {
		items[i] = c.sql
	}
	return strings.Join(items, ", ")
}

// statement returns the body of a view, with the CTEs that it refers to.
func (g *generator) statement(r relation) string {
	var used []string
	for _, cte := range slices.Backward(g.ctes) {
		if name, _, _ := strings.Cut(cte, " "); mentions(r.sql+" "+strings.Join(used, " "), name) {
			used = slices.Insert(used, 0, cte)
		}
	}
	if len(used) > 0 {
		r.sql = "WITH " + strings.Join(used, ",\n  ") + "\n  " + r.sql
	}
	if r.closed {
		r.sql += dialects(" EMIT ON WINDOW CLOSE", "")
	}
	return r.sql
}

func mentions(sql, name string) bool {
	return strings.Contains(sql, name+" ") || strings.Contains(sql, name+",") || strings.Contains(sql, name+"\x00")
}

// declare gives a relation a name.
func (g *generator) declare(r relation) relation {
	if r.name != "" {
		return r
	}
	r.name = g.name("v")
	form := g.choose("declaration", "WITH", "VIEW", "MATERIALIZED VIEW")
	if r.closed && form == "WITH" {
		form = "VIEW"
	}
	if form == "WITH" {
		g.ctes = append(g.ctes, fmt.Sprintf("%s AS (%s)", r.name, r.sql))
	} else {
		if form != "VIEW" && !r.appendOnly && !r.keyed {
			form = "VIEW"
		}
		g.views = append(g.views, view{r.name, fmt.Sprintf("CREATE %s %s AS %s;\n", dialects(form, "VIEW"), r.name, g.statement(r))})
	}
	r.closed = false
	g.reusable = append(g.reusable, r)
	return r
}

// from returns a FROM item for a relation, and its qualified columns.
func (g *generator) from(r relation) (string, scope) {
	if r.closed || g.IntN(2) == 0 {
		r = g.declare(r)
	}
	alias, item := g.name("r"), r.name
	if item == "" {
		item = "(" + r.sql + ")"
		if g.sometimes("nested WITH", 10) {
			item = "(WITH nested AS " + item + " SELECT * FROM nested)"
		}
	}
	return item + " " + alias, qualify(alias, r.columns)
}

var repartitioning = regexp.MustCompile(`\b(GROUP BY|JOIN|UNION|OVER|LIMIT)\b`)

var functionJoin = regexp.MustCompile(`JOIN (LATERAL )?(jsonb_\w+|string_to_table)\(`)

// hasOwnTasks reports whether a query certainly accepts the partitions option. Neither a lookup nor a join with a function repartitions.
func hasOwnTasks(sql string) bool {
	weir, _ := split(sql)
	return repartitioning.MatchString(functionJoin.ReplaceAllString(weir, "")) && !strings.Contains(weir, "proctime")
}

// observe adds a query whose result is r.
func (g *generator) observe(r relation) {
	options := "topic = 'result'"
	switch {
	case r.appendOnly:
	case len(r.unique) > 0 && g.sometimes("key option", 3):
		options += ", key = '" + list(r.unique) + "'"
	case r.keyed && g.choose("derived key", "used", "used", "used", "unused") == "used":
	default:
		r.sql = fmt.Sprintf("SELECT %s, count(*) AS copies FROM (\n  %s\n  ) observed GROUP BY %[1]s", list(r.columns), r.sql)
	}
	if hasOwnTasks(r.sql) && g.sometimes("partitions option", 5) {
		options += fmt.Sprint(", partitions = ", 1+g.IntN(4))
	}
	options += g.viewFormat(r)
	sql := "CREATE " + dialects("MATERIALIZED VIEW result WITH ("+options+")", "VIEW result")
	sql += " AS " + g.statement(r) + ";"
	for _, v := range slices.Backward(g.views) {
		if mentions(sql, v.name) {
			sql = v.definition + sql
		}
	}
	q := Query{Job: pgoracle.Job{AppendOnly: r.appendOnly, Backlog: g.sometimes("backlog", 5) && !mentions(sql, "ticks")}}
	var arrivals []arrival
	q.Prefixes = []string{""}
	for _, t := range g.tables {
		if !mentions(sql, t.name) {
			continue
		}
		sql = t.definition + sql
		q.Prefixes[0] += "DELETE FROM " + t.name + ";"
		arrivals = append(arrivals, t.input...)
	}
	slices.SortStableFunc(arrivals, func(a, b arrival) int { return a.second - b.second })
	for _, a := range arrivals {
		q.Job.Input, q.Prefixes = append(q.Job.Input, a.Record), append(q.Prefixes, a.load)
	}
	q.Job.SQL, q.Postgres = split(sql)
	q.Job.SQL = eventual + q.Job.SQL
	g.parts = append(g.parts, q)
}

// eventual spreads a job over the most tasks and topics. A test of serial consistency replaces it.
const eventual = "SET consistency = 'eventual';\n"

package querygen

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/streamsql/internal/test/pgoracle"
)

// clockStart is the initial time of streamtest's wall clock.
const clockStart = "TIMESTAMPTZ '2026-01-01'"

// now returns now(). The wall clock ticks four times between the records, and PostgreSQL has a table with a row for each tick. A longer
// one would have several commits.
func (g *generator) now() string {
	if !slices.ContainsFunc(g.tables, func(t *table) bool { return t.name == "ticks" }) {
		t := &table{relation: relation{name: "ticks"}, definition: dialects("", "CREATE TABLE ticks AS SELECT generate_series(1, 4);\n")}
		for _, second := range []int{10, 20, 30, 1000} {
			tick := pgoracle.Record{Sleep: 100 * time.Millisecond}
			t.input = append(t.input, arrival{Record: tick, second: second, load: "INSERT INTO ticks VALUES (0)"})
		}
		g.tables = append(g.tables, t)
	}
	return dialects(g.choose("clock", "now()", "current_timestamp"), "(SELECT "+clockStart+" + count(*) * INTERVAL '100 ms' FROM ticks t)")
}

// clockCondition returns a comparison with now(). No result changes in the hours after the last tick, since retries advance the clock too.
func (g *generator) clockCondition(s scope) string {
	moment := func(others string) string {
		c := s.column(g)
		return fmt.Sprintf("%s + CASE %s WHEN %s THEN INTERVAL '%s ms' WHEN %s THEN '%s ms' ELSE '%s' END", clockStart, c.sql,
			g.literal(c.kind), pick(g, "0", "100", "199.999"), g.literal(c.kind), pick(g, "200", "200.001", "300"), others)
	}
	form := g.choose("now()", "$until > $now", "$now <= $until", "$from < $now", "$now >= $from", "$now BETWEEN $from AND $until",
		"$until - INTERVAL '31 days' >= $now - INTERVAL '1 month'", "$from + '1 day 2 s' <= INTERVAL '1 day 2 s' + $now",
		"$column < $now - INTERVAL '1 year'")
	return strings.NewReplacer("$now", g.now(), "$from", moment("-1 day"), "$until", moment("1 day"),
		"$column", g.expression(pick(g, date, timestamp, timestampTZ), s, 0)).Replace(form)
}

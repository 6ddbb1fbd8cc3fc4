package querygen

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/test/pgoracle"
	"github.com/weirstream/weir/streamsql/internal/value"
	"github.com/weirstream/weir/streamtest"
)

// An edgeComparison runs queries that need more than TestEdgeValuesEqualPostgres offers: several rows, or inputs of their own.
type edgeComparison struct {
	*generator
	db *pgoracle.DB
}

func TestFunctionsEqualPostgresOnEdges(t *testing.T) {
	e := edgeComparison{&generator{Rand: rand.New(rand.NewPCG(uint64(*firstSeed), 0))}, openPostgres(t)}
	t.Run("set functions", e.setFunctions)
	t.Run("aggregates", e.aggregates)
	t.Run("jsonb", e.documents)
	t.Run("to_timestamp", e.timeFormats)
	t.Run("regexp_replace", e.replacements)
	t.Run("time zones", e.zones)
	t.Run("mathematics", e.mathematics)
}

// compare runs "SELECT input, " + query on a table t with the columns a and b. Rows come in groups, which input describes, and a group
// that fails has no result. If groups can have several rows, each replaces an earlier one.
func (e edgeComparison) compare(t *testing.T, query string, k kind, groupSize int, next func() string) {
	columns := fmt.Sprintf("id int, input text, a %s, b %[1]s", types[k].name)
	job := pgoracle.Job{AppendOnly: true, Backlog: true}
	if groupSize > 1 {
		columns, job.AppendOnly = columns+", PRIMARY KEY (id)", false
	}
	job.SQL = fmt.Sprintf(`CREATE TABLE t (%s) WITH (topic = 't');
		CREATE MATERIALIZED VIEW v WITH (topic = 'result', on_error = 'skip') AS SELECT input, %s`, columns, query)
	draw := func() any {
		if e.IntN(12) == 0 {
			return nil
		}
		return jsonValue(k, next())
	}
	send := func(id int, row string) {
		job.Input = append(job.Input, pgoracle.Record{Topic: "t", Key: strconv.Itoa(id), Value: row, Time: start})
	}
	var rows []string
	for group := range 4 * edgeRows() / groupSize {
		pairs := make([][2]any, 1+e.IntN(groupSize))
		for i := range pairs {
			pairs[i] = [2]any{draw(), draw()}
		}
		for _, pair := range pairs {
			id, input := len(rows), fmt.Sprint(group, " ", marshal(pairs))
			if groupSize > 1 {
				send(id, marshal(map[string]any{"id": id, "input": input, "a": draw(), "b": draw()}))
			}
			rows = append(rows, marshal(map[string]any{"id": id, "input": input, "a": pair[0], "b": pair[1]}))
			send(id, rows[id])
		}
	}
	require.NoError(t, e.db.Exec(fmt.Sprintf(`DROP TABLE IF EXISTS t, expected; CREATE TEMP TABLE t (%s);
		CREATE TEMP TABLE expected AS SELECT input, %s WITH NO DATA; INSERT INTO t SELECT * FROM %s;
		DO $body$ DECLARE one text; BEGIN FOR one IN SELECT DISTINCT input FROM t LOOP
			BEGIN INSERT INTO expected WITH t AS MATERIALIZED (SELECT * FROM t WHERE input = one) SELECT input, %[2]s;
			EXCEPTION WHEN data_exception THEN NULL; END;
		END LOOP; END $body$`, columns, query, pgoracle.Rows("t", rows))), query)
	got, err := job.Run(streamtest.CommitEvery(50))
	assert.NoError(t, errors.Join(err, e.db.Compare("expected", got)), query)
	assert.NotEmpty(t, got, query)
}

func (e edgeComparison) oneOf(values ...string) func() string {
	return func() string { return pick(e.generator, values...) }
}

func (e edgeComparison) document() string { return e.nested(2, "") }

// nested returns a JSON value. A null at the top would be NULL.
func (e edgeComparison) nested(depth int, null string) string {
	if depth == 0 || e.IntN(4) == 0 {
		return pick(e.generator, strings.Fields(`1 1.0 "a" "a" "1" true "\né" `+null)...)
	}
	isObject, parts := e.IntN(2) == 0, make([]string, e.IntN(depth+2))
	for i := range parts {
		parts[i] = e.nested(depth-1, "null")
		if isObject {
			parts[i] = pick(e.generator, `"a":`, `"a":`, `"0":`, `"x, \"y":`) + parts[i]
		}
	}
	if isObject {
		return "{" + strings.Join(parts, ",") + "}"
	}
	return "[" + strings.Join(parts, ",") + "]"
}

func (e edgeComparison) setFunctions(t *testing.T) {
	for _, call := range instances("jsonb_{array_elements;each}{;_text}(a)") {
		e.compare(t, "value::text, ordinality FROM t LEFT JOIN "+call+" WITH ORDINALITY ON true", jsonb, 1, e.document)
	}
	e.compare(t, "key, x.* FROM t, jsonb_each(a) e, jsonb_array_elements_text(e.value) x WHERE jsonb_typeof(e.value) = 'array'",
		jsonb, 1, e.document)
	for _, query := range instances("p.* FROM t, string_to_table(a, {b;b, '';NULL, b;',', b}) WITH ORDINALITY p") {
		e.compare(t, query, text, 1, e.oneOf("", ",", "a", "aa", "aaa", ",a,,é😀,"))
	}
}

func (e edgeComparison) aggregates(t *testing.T) {
	compare := func(form string, k kind, values ...string) {
		e.compare(t, "concat_ws('|', "+strings.Join(instances(form), ", ")+") FROM t GROUP BY input", k, 4, e.oneOf(values...))
	}
	for _, k := range []kind{integer, bigint, numeric} {
		compare(dispersions+"(a)", k, edges[k]...)
	}
	compare("round("+dispersions+"({;DISTINCT }a) * 1e6)", double, "0", "-0.0", "0.1", "2.5", "-3.5", "7", "NaN", "-Infinity")
	// Beside a NaN, it would depend on the order of the rows whether PostgreSQL reports this overflow.
	compare(dispersions+"(a)", double, "1", fmt.Sprint(0x1p600))
	compare("bool_{and;or}({;DISTINCT }a)", boolean, edges[boolean]...)
	compare("string_agg({a, b ORDER BY id DESC;DISTINCT a, b ORDER BY b DESC;a, NULL ORDER BY b NULLS FIRST, a})", text, edges[text]...)
	compare("jsonb_array_length(jsonb_agg(DISTINCT a ORDER BY a))", numeric, "0", "0.00", "1")
	for _, k := range kinds {
		compare("jsonb_agg(a ORDER BY id){; FILTER (WHERE id % 2 = 0)}", k, edges[k]...)
	}
}

func (e edgeComparison) documents(t *testing.T) {
	e.compare(t, `a @> b AS c1, a <@ b AS c2, a @> (a->0) AS c3, a ? 'a' AS c4, a ? '1' AS c5, a ? (b #>> '{}') AS c6,
		a @> jsonb_build_array(a->1) AS c7, a @> '{"a": [1]}' AS c8, jsonb_typeof(a->0) FROM t`, jsonb, 1, e.document)
	for _, path := range []string{`{}`, `{0}`, `{a,0}`, ` { -1 , a } `, `{"x, \"y"}`, `{" +1",-2}`, `{"1 "}`, `{""}`, `{4294967296}`} {
		e.compare(t, fmt.Sprintf("(a #> '%s')::text AS c1, a #>> '%[1]s' AS c2 FROM t", path), jsonb, 1, e.document)
	}
}

// mutated returns texts that are a few edits away from an example.
func (e edgeComparison) mutated(example string, insertions ...string) func() string {
	return func() string {
		runes := []rune(example)
		for range e.IntN(4) {
			at := e.IntN(len(runes) + 1)
			end := min(at+pick(e.generator, 0, 0, 0, 1, 1, 1, 2, 99), len(runes))
			runes = []rune(string(runes[:at]) + pick(e.generator, insertions...) + string(runes[end:]))
		}
		return string(runes)
	}
}

func (e edgeComparison) timeFormats(t *testing.T) {
	for _, c := range [][2]string{
		{"YYYY-MM-DD HH24:MI:SS", "2024-02-29 23:04:59"}, {"YYYYMMDDHH24MISSMS", "20241130040506789"}, {"", "1"},
		{`YYYY-MM-DD"T"HH24:MI:SS.USTZH:TZM`, "2024-02-03T04:05:06.7-05:30"}, {"DD/Mon/YYYY:HH24 TZHTZM", "31/Oct/2000:13 -0700"},
		{"Dy, FMDD Month YY", "Tue, 3 MARCH 69"}, {"mm/dd/yy hh:mi am", "1/2/70 12:30 PM"}, {"MM DD", "02 30"}, {"YY", "519"},
		{` Day  "at é" HH12 PM`, " friday  at é 1 am"}, {"SS.MS.USZ", "1.02.003Z"}, {"YYYY0MM  TZH", "2024011 -3"}, {"FMYYMM TZM", "24 1 5"},
	} {
		texts := e.mutated(c[1], "", "", " ", "  ", "\t", "-", "+", ":", "0", "1", "9", "x", "é")
		e.compare(t, "to_timestamp(a, '"+c[0]+"')::text FROM t", text, 1, texts)
	}
}

func (e edgeComparison) replacements(t *testing.T) {
	texts := e.mutated("abbA é", "", "a", "b", "ab", "\n", `\`, `\1`, `\2`, `\&`, `\\`, `\0`)
	for _, args := range instances(`{'b*', b;'', '-';'^.', b;'$', b;'(a)(b)?', b;'a|ab|(b)+', '<\&>';'(^|\s)(\w*)', '\2\1';'a?[ab]b?', '.'}`) {
		calls := instances("regexp_replace(a, " + args + "{;, 'g';, 'ig';, 'igc'})")
		e.compare(t, "concat_ws('|', "+strings.Join(calls, ", ")+") FROM t", text, 1, texts)
	}
}

func (e edgeComparison) zones(t *testing.T) {
	names := e.oneOf("UTC", "gmt", "Europe/Berlin", "Australia/Lord_Howe", "Etc/GMT+3", "", "Local", "Europe/", "Europe//Berlin", "No/Where")
	for _, at := range instances("{timestamp;timestamptz} '{2024-03-31 02:30;2024-10-27 02:30;infinity}'") {
		e.compare(t, "("+at+" AT TIME ZONE a)::text FROM t", text, 1, names)
	}
}

// mathematics measures the distance from the results of PostgreSQL's C library, which are not always correctly rounded.
func (e edgeComparison) mathematics(t *testing.T) {
	const wide = "x * 10 ^ (y ^ 9 * 300)" // mostly near 1
	for _, c := range [][]string{
		{"exp", "x * 700"}, {"ln", "abs(" + wide + ")"}, {"power", "abs(x) * 100", "y * 30"}, {"power", "x * 9", "round(y * 9)"},
		{"sin", wide}, {"cos", wide}, {"tan", wide}, {"asin", "x"}, {"acos", "x"}, {"atan", wide}, {"atan2", wide, "y"},
	} {
		rows, err := e.db.Query(fmt.Sprintf(`SELECT setseed(%f); SELECT %s(%s), %[3]s FROM
			(SELECT 2 * random() - 1 AS x, 2 * random() - 1 AS y FROM generate_series(1, %d)) r`,
			e.Float64(), c[0], strings.Join(c[1:], ", "), 100*edgeRows()))
		require.NoError(t, err)
		different := 0
		for _, row := range rows {
			var args []*expr.Expr
			for _, text := range row {
				args = append(args, must(expr.Cast(expr.Literal(text), value.Type{Kind: value.Double})))
			}
			if want, got := args[0].Value.Float(), must(expr.Call(c[0], args[1:]...)).Value.Float(); got != want {
				different++
				require.Equal(t, want, math.Nextafter(got, want), "%s%v is not the neighboring float", c[0], row[1:])
			}
		}
		t.Logf("%s: %d of %d differ in the last bit", c[0], different, len(rows))
	}
}

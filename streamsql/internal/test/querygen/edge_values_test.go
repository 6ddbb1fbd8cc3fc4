package querygen

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/streamsql/internal/test/pgoracle"
)

// edgeRows returns the most combinations of edge values for each expression.
func edgeRows() int { return tier.Cases(40) }

var edges = map[kind][]string{
	boolean: {"true", "false"},
	integer: {"0", "1", "-1", "2", "13", "-7", "46341", "2147483647", "-2147483648"},
	bigint:  {"0", "1", "-1", "10", "2147483648", "9007199254740993", "9223372036854775807", "-9223372036854775808"},
	double:  {"0", "-0.0", "0.1", "2.5", "-3.5", "1e15", "2147483647.5", "9223372036854775808", "1e308", "5e-324", "NaN", "-Infinity"},
	numeric: {"0", "0.00", "-1", "2.5", "-0.05", "999.995", "2147483647.5", "1e-20", "123456789012345678901234567890.123", "NaN", "Infinity"},
	text:    {"", " ", "a", "aBc ab", "é😀ß", "%", "_b%", " 12 ", "-1.50", "1e3", "yes", "NaN", "99999999999", `{"a": 1}`},
	date:    {"2024-02-29", "2021-01-03", "2000-12-31", "1969-12-31", "0001-01-01", "9999-12-31", "infinity"},
	timestamp: {
		"2024-01-31T12:00:00", "2024-03-31T02:30:00", "2024-10-27T02:30:00", "1969-12-31T23:59:59.999999", "0001-01-01T00:00:00", "-infinity",
	},
	timestampTZ: {"2024-02-29T23:30:00-05:30", "2024-10-27T01:00:00Z", "1900-01-01T00:00:00.5Z", "9999-12-31T23:59:59.999999Z", "infinity"},
	interval:    {"00:00:00", "1 mon", "30 days", "-1 year 2 days -03:00:00.25", "00:00:00.000001", "100:00:00", "1000 years"},
	jsonb:       {`{"ab":null,"a":{"b":"\n"}}`, `[1e2,"a",[]]`, `"a"`, `2.50`, `1e30`, `true`},
}

// partialForms can fail, or show how a value is represented.
var partialForms = []string{
	"{$i;$l;$n;$f} {+;-;*;/} {$i;$l;$n;$f}", "{$i;$l;$n} % {$i;$l;$n}", "{mod;div}($n, $n)", "sqrt({$i;$n;$f})", "{round;trunc}($n, $i % 40)",
	"{$i;$l;$n;$f;$s;$j}::{int;bigint;float8;numeric;numeric(5,2)}", "{$s;$j}::boolean", "$s::jsonb", "$x::text", "concat($x, $s)",
	"{ceil;round;sign}({$i;$l})", "substr($s, $i, $i)", "split_part($s, $s, $i)", "$s {LIKE;ILIKE} $s", "make_date($i % 3000, $i, $i)",
	"$v {*;/} {$i;$f}", "{$i;$f} * $v", "$v + {$d;$t;$z}", "to_timestamp($f)", "date_bin($v, $t, $t)",
	"extract({" + timeUnits + ";day;month;year;decade;century;millennium} FROM $v)", "date_part('{second;epoch}', $v)",
	"CASE WHEN $b THEN 1 / $i ELSE $n END", "coalesce($l, 1 / $i)",
	"{sin;cos;tan;cot;asin;acos;atan;exp;ln}({$i;$f})", "{power;atan2}({$i;$f}, {$i;$f})", "$f ^ $n", "to_jsonb($x)",
	"jsonb_build_object($x, $x)", "jsonb_array_length($j)",
}

// instances returns a form with every combination of its choices, and every type for $x.
func instances(form string) (all []string) {
	if c := choice.FindString(form); c != "" {
		for _, a := range alternatives(c) {
			all = append(all, instances(strings.Replace(form, c, a, 1))...)
		}
		return all
	}
	for _, k := range kinds {
		if k != jsonb {
			all = append(all, strings.ReplaceAll(form, "$x", "$"+string(k)))
		}
	}
	return slices.Compact(all)
}

// TestEdgeValuesEqualPostgres compares results as text, and so their scale too. On both sides, a row that fails has no result.
func TestEdgeValuesEqualPostgres(t *testing.T) {
	db := openPostgres(t)
	all := slices.Concat(partialForms, conditionals)
	for _, k := range kinds {
		all = append(all, forms[k]...)
	}
	// A custom plan would fold the operands as constants, and fail in branches that are not taken.
	require.NoError(t, db.Exec("SET plan_cache_mode = force_generic_plan; CREATE TABLE expected (input text, result text)"))
	random, count := rand.New(rand.NewPCG(uint64(*firstSeed), 0)), 0
	for _, form := range all {
		for _, instance := range instances(form) {
			count++
			assert.NoError(t, compareOnEdges(db, instance, random), instance)
		}
	}
	t.Logf("%d expressions", count)
}

func compareOnEdges(db *pgoracle.DB, form string, random *rand.Rand) error {
	var operands []column
	columns := "input text"
	sql := placeholder.ReplaceAllStringFunc(form, func(p string) string {
		c := column{fmt.Sprint("a", len(operands)), kind(p[1])}
		operands, columns = append(operands, c), columns+", "+c.sql+" "+types[c.kind].name
		return "t." + c.sql
	})
	job := pgoracle.Job{AppendOnly: true, Backlog: true, SQL: fmt.Sprintf(`CREATE TABLE t (%s) WITH (topic = 't');
		CREATE MATERIALIZED VIEW v WITH (topic = 'result', on_error = 'skip') AS SELECT input, (%s)::text AS result FROM t`, columns, sql)}
	rows := edgeCombinations(operands, random)
	for _, row := range rows {
		job.Input = append(job.Input, pgoracle.Record{Topic: "t", Value: row, Time: start})
	}
	postgresErr := db.Exec(fmt.Sprintf(`DELETE FROM expected; DO $body$ DECLARE t record; BEGIN
		FOR t IN SELECT * FROM json_to_recordset(%s) AS r (%s) LOOP
			BEGIN INSERT INTO expected VALUES (t.input, (%s)::text);
			EXCEPTION WHEN data_exception OR feature_not_supported THEN NULL; END;
		END LOOP; END $body$`, pgoracle.Quote("["+strings.Join(rows, ",")+"]"), columns, sql))
	got, err := job.Run()
	if err := errors.Join(postgresErr, err); err != nil {
		return err
	}
	return db.Compare("expected", got)
}

// edgeCombinations returns distinct rows of edge values and NULLs. The column input describes each.
func edgeCombinations(operands []column, random *rand.Rand) (rows []string) {
	total := 1
	for _, c := range operands {
		total *= len(edges[c.kind]) + 1
	}
	for _, n := range random.Perm(total)[:min(total, edgeRows())] {
		row := map[string]any{}
		for _, c := range operands {
			values := edges[c.kind]
			if i := n % (len(values) + 1); i < len(values) {
				row[c.sql] = jsonValue(c.kind, values[i])
			}
			n /= len(values) + 1
		}
		row["input"] = fmt.Sprintf("%s", row)
		rows = append(rows, marshal(row))
	}
	return rows
}

package streamsql_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql"
	"github.com/weirstream/weir/streamsql/internal/bind"
	"github.com/weirstream/weir/streamsql/internal/lower"
	"github.com/weirstream/weir/streamtest"
)

const (
	documents = `CREATE TABLE orders (id int PRIMARY KEY, doc jsonb, csv text, ts timestamptz) WITH (topic = 'orders');
		CREATE TABLE carts (id int, doc jsonb, csv text, ts timestamptz, WATERMARK FOR ts AS ts) WITH (topic = 'carts');`
	orderLines = ` FROM orders o CROSS JOIN jsonb_array_elements(doc->'lines') WITH ORDINALITY l (e, i) `
	cartLines  = ` FROM carts o CROSS JOIN jsonb_array_elements(doc->'lines') WITH ORDINALITY l (e, i) `
	withItems  = ` JOIN items t ON t.id = (e->>'item')::int `
	shopTotals = view + `SELECT doc->>'shop' AS shop, sum(t.n) AS n` + orderLines + withItems + `GROUP BY 1;`
)

// order returns a row whose array, object and list each have n elements.
func order(shop string, n int) string {
	var lines, fields []string
	for i := range n {
		lines, fields = append(lines, fmt.Sprintf(`{"item":1,"line":%d}`, i)), append(fields, fmt.Sprintf(`"field%d":1`, i))
	}
	const row = `{"id":1,"ts":%d,"csv":"1%s","doc":{"shop":%q,"lines":[%s],"fields":{%s}}}`
	return fmt.Sprintf(row, noon.UnixMilli(), strings.Repeat(",000000001", n), shop, strings.Join(lines, ","), strings.Join(fields, ","))
}

// withoutReductions returns the topology of a version of Weir that stores whole documents.
func withoutReductions(t *testing.T, sql string) *stream.Topology {
	p, err := bind.File("job.sql", tables+sql, bind.Environment{})
	require.NoError(t, err)
	for _, n := range p.Nodes {
		for i := range n.Info().Inputs {
			n.Info().Inputs[i].Reductions = nil
		}
	}
	for _, v := range p.Views {
		v.Output.Reductions = nil
	}
	top := stream.New(p.Application)
	lower.Add(top, p, nil)
	return top
}

func inventoryOfTopology(t *testing.T, top *stream.Topology) *inventory.Inventory {
	p, err := hooks.PlanOf(top, "")
	require.NoError(t, err)
	return inventory.New(p, slices.Repeat([]int32{1}, len(p.Subs)), nil)
}

// internalBytes returns what the job has written to its changelogs and repartition topics since the last call.
func (j job) internalBytes(t *testing.T, sql string) (bytes int) {
	for _, topic := range inventoryOf(t, sql).Names() {
		for _, r := range j.ReceivedBytes(topic) {
			bytes += len(r.Key) + len(r.Value)
		}
	}
	return bytes
}

// Each query keeps a long value of the parent beside its elements, up to a repartition or a store.
var expansions = map[string]string{
	"join":           shopTotals,
	"serial":         serial + shopTotals,
	"appending join": view + `SELECT doc->>'shop' AS shop, i` + cartLines + `JOIN events t ON t.n = (e->>'item')::int`,
	"lookup first": view + `SELECT doc->>'shop' AS shop, i` + cartLines +
		`JOIN items FOR SYSTEM_TIME AS OF proctime() t ON t.id = (e->>'item')::int JOIN events v ON v.n = t.id`,
	"as-of join":     view + `SELECT doc->>'shop' AS shop, i` + cartLines + `LEFT JOIN rates FOR SYSTEM_TIME AS OF o.ts r ON r.k = e->>'item'`,
	"condition":      view + `SELECT count(*)` + orderLines + withItems + `AND t.k <> doc->>'shop'`,
	"second key":     view + `SELECT count(*)` + orderLines + withItems + `LEFT JOIN rates r ON r.k = doc->>'shop'`,
	"missing side":   view + `SELECT coalesce(doc->>'shop', 'none'), count(*)` + orderLines + `FULL JOIN items t ON t.id = i - 5 GROUP BY 1`,
	"key of a view":  view + `SELECT id, i, doc->>'shop' AS shop` + orderLines,
	"filter of keys": view + `SELECT id, i` + orderLines + `WHERE doc->>'shop' <> e->>'item'`,
	"now":            view + `SELECT doc->>'shop', count(e)` + cartLines + `WHERE ts > now() - INTERVAL '1 day' GROUP BY 1`,
	"subquery":       view + `SELECT doc->>'shop', count(i)` + orderLines + `WHERE (e->>'item')::int IN (SELECT id FROM items) GROUP BY 1`,
	"over":           view + `SELECT doc->>'shop' AS shop, sum(i) OVER (ORDER BY ts, i)` + cartLines,
	"top": view + `SELECT doc->>'shop', sum(i) FROM (SELECT doc, i, rank() OVER (ORDER BY i) AS place` + orderLines +
		`) r WHERE place <= 1000 GROUP BY 1`,
	"union": view + `SELECT doc->>'shop', count(*) FROM (SELECT doc` + orderLines + `UNION ALL SELECT doc FROM carts) u GROUP BY 1`,
	"view": `CREATE VIEW lines AS SELECT doc->'fields' AS fields, e` + orderLines + `;` +
		view + `SELECT fields->>'field0', sum(t.n) FROM lines` + withItems + `GROUP BY 1`,
	"nested": view + `SELECT doc->>'shop', count(*)` + orderLines + `CROSS JOIN jsonb_each_text(e) f JOIN items t ON t.k = f.key GROUP BY 1`,
	"object": view + `SELECT doc->>'shop', count(key) FROM orders, jsonb_each(doc->'fields') f JOIN items t ON t.id = value::text::int
		GROUP BY 1`,
	"text": view + `SELECT length(csv), count(*) FROM orders, string_to_table(csv, ',') p JOIN items t ON t.id = p::int GROUP BY 1`,
	"failing part": view + `SELECT sum(CASE WHEN t.n = 0 THEN (doc->>'shop')::int ELSE i END)` + orderLines + withItems +
		`JOIN items u ON u.n = t.n`,
}

// runExpansion inserts and updates a parent, and returns the internal bytes and the sorted rows of the view.
func runExpansion(t *testing.T, top *stream.Topology, sql string, elements int) (bytes int, rows []string) {
	j, inputs := start(t, top, streamtest.Clock(noon)), inventoryOf(t, sql).Inputs
	put := func(topic, key, row string) {
		if slices.Contains(inputs, topic) {
			j.put(topic, key, row)
		}
	}
	put("items", "1", `{"id":1,"k":"item","n":2}`)
	put("events", "", `{"n":1,"ts":"2025-01-01"}`)
	for _, shop := range []string{"north", "south"} {
		put("orders", "1", order(shop, elements))
		put("carts", "", order(shop, elements))
	}
	j.Finish()
	if strings.Contains(sql, "count(") || strings.Contains(sql, "FROM orders") { // the view is updating
		rows = slices.Collect(maps.Values(j.latest()))
	} else {
		rows = j.appended()
	}
	slices.Sort(rows)
	return j.internalBytes(t, sql), rows
}

func TestExpansionWritesBytesInProportionToItsElements(t *testing.T) {
	for name, query := range expansions {
		t.Run(name, func(t *testing.T) {
			sql := documents + query
			if !strings.HasPrefix(query, serial) {
				sql = eventual + sql // with the most topics
			}
			few, rows := runExpansion(t, topology(t, sql), sql, 25)
			many, _ := runExpansion(t, topology(t, sql), sql, 100)
			whole, want := runExpansion(t, withoutReductions(t, sql), sql, 25)
			require.NotEmpty(t, want)
			require.Equal(t, want, rows)
			require.Less(t, few, whole)
			require.Less(t, many, 5*few, "four times the elements")
		})
	}
}

func TestExpressionOfTheParentIsNotComputedForEachElement(t *testing.T) {
	const elements = 500
	for _, query := range []string{
		`SELECT id, i, size(csv)` + orderLines,
		`SELECT size(csv), count(*)` + orderLines + `GROUP BY 1`,
		`SELECT count(*)` + orderLines + `WHERE size(csv) > i`,
		`SELECT count(*)` + orderLines + `JOIN items t ON t.id = size(csv)`,
		`SELECT sum(size(csv))` + orderLines + withItems,
	} {
		var calls atomic.Int64
		size := streamsql.Func("size", func(s string) int32 {
			calls.Add(1)
			return int32(len(s))
		})
		j := start(t, topology(t, documents+view+query, size))
		if strings.Contains(query, "items") {
			j.put("items", "1", `{"id":1}`)
		}
		j.put("orders", "1", order("north", elements))
		j.put("orders", "1", order("north", elements+1))
		require.NotEmpty(t, j.latest())
		require.Less(t, calls.Load(), int64(elements/10), query) // a result is computed again if its goroutine moves to another CPU
	}
}

func TestExpressionOfTheParentFailsOnlyWhereItIsRead(t *testing.T) {
	for expression, message := range map[string]string{
		`(doc->>'shop')::int`: `"north"`, `jsonb_array_length(doc)`: "cannot get array length", `1 / (length(csv) * 0)`: "division by zero",
	} {
		j := start(t, topology(t, documents+viewWithDeadLetters+`SELECT count(`+expression+`) AS n`+orderLines+withItems+`WHERE i = t.n`))
		j.put("orders", "1", order("north", 0))
		j.put("orders", "1", order("north", 20))
		j.put("items", "1", `{"id":1,"n":21}`)
		require.Empty(t, j.ReceivedBytes("bad"), "no element has passed the join")
		j.put("items", "1", `{"id":1,"n":20}`)
		letters := j.ReceivedBytes("bad")
		require.Len(t, letters, 1)
		require.Contains(t, fmt.Sprintf("%s", letters[0].Headers), message)
		j.put("orders", "1", "")
		require.Equal(t, map[string]string{"[]": `{"n":0}`}, j.latest())
	}
}

func TestDeployedExpansionContinuesOnItsWholeDocuments(t *testing.T) {
	const added = `CREATE MATERIALIZED VIEW w WITH (topic = 'more') AS SELECT doc->>'shop' AS shop, t.k` + cartLines +
		`JOIN events t ON t.n = (e->>'item')::int`
	j := start(t, withoutReductions(t, documents+shopTotals))
	j.put("items", "1", `{"id":1,"n":2}`)
	j.put("orders", "1", order("north", 50))
	j.Restore(topology(t, documents+shopTotals+added))
	j.put("orders", "1", order("south", 40))
	j.put("items", "1", `{"id":1,"n":3}`)
	require.Equal(t, map[string]string{"south": `{"shop":"south","n":120}`}, j.latest())

	j.internalBytes(t, documents+shopTotals+added)
	j.put("carts", "", order("west", 100))
	require.Less(t, j.internalBytes(t, documents+shopTotals+added), 10*len(order("west", 100)), "the new view is reduced")
}

func TestRecordedSignaturesDecideWhichRowsAreReduced(t *testing.T) {
	const deployed = documents + shopTotals
	isReduced := func(stored *inventory.Inventory, sql string, facts releasecheck.Facts) (releasecheck.Verdict, bool) {
		p, tasks := planOf(t, sql)
		c := releasecheck.Compare(p, tasks, stored, facts)
		c.Next.EnableReductions(p)
		return c.Verdict, slices.ContainsFunc(p.SQL[0].Reductions, isEnabled)
	}
	whole, reduced := inventoryOfTopology(t, withoutReductions(t, deployed)), inventoryOf(t, deployed)
	unrecorded := releasecheck.Facts{IDs: map[string]string{}}
	for _, topic := range whole.Names() {
		unrecorded.IDs[topic] = topic
	}
	for name, c := range map[string]struct {
		stored  *inventory.Inventory
		sql     string
		facts   releasecheck.Facts
		verdict releasecheck.Verdict
		reduces bool
	}{
		"first start":          {sql: deployed, verdict: releasecheck.Rolling, reduces: true},
		"restart":              {stored: reduced, sql: deployed, verdict: releasecheck.Rolling, reduces: true},
		"upgrade":              {stored: whole, sql: deployed, verdict: releasecheck.Rolling},
		"without an inventory": {sql: deployed, facts: unrecorded, verdict: releasecheck.Rolling},
		"backfill":             {stored: whole, sql: deployed + `CALL backfill('v', 1)`, verdict: releasecheck.NeedsBackfill, reduces: true},
	} {
		verdict, reduces := isReduced(c.stored, c.sql, c.facts)
		require.Equal(t, c.verdict, verdict, name)
		require.Equal(t, c.reduces, reduces, name)
	}

	p, err := hooks.PlanOf(withoutReductions(t, deployed), "")
	require.NoError(t, err)
	older := releasecheck.Compare(p, slices.Repeat([]int32{1}, len(p.Subs)), reduced, releasecheck.Facts{})
	require.Equal(t, releasecheck.Refused, older.Verdict, "a version without reductions would misread the rows")
}

func TestOtherPartOfAReducedDocumentNeedsABackfill(t *testing.T) {
	const deployed = documents + view + `SELECT id, i, doc->>'shop' AS x` + orderLines + `;`
	for _, expression := range []string{`doc->>'city'`, `doc`} {
		release := strings.Replace(deployed, `doc->>'shop'`, expression, 1)
		whole := inventoryOfTopology(t, withoutReductions(t, deployed))
		whole.Statements = nil // leaves only the question whether the stored documents suffice
		verdict, _ := compare(t, whole, release)
		require.Equal(t, releasecheck.Rolling, verdict, "whole documents have every part")
		verdict, refusal := compare(t, inventoryOf(t, deployed), release)
		require.Equal(t, releasecheck.Refused, verdict)
		verdict, _ = compare(t, inventoryOf(t, deployed), release+printedCalls.FindString(refusal))
		require.Equal(t, releasecheck.NeedsBackfill, verdict)
	}
}

// The topics of a union have no rows to keep, so a new name is no edit. The join after them still has whole documents.
func TestNewTopicIsNotReducedBeforeADeployedStore(t *testing.T) {
	const deployed = documents + `CREATE VIEW lines AS SELECT doc, e` + cartLines + `UNION ALL SELECT doc, doc->'first' FROM carts;` +
		view + `SELECT doc->>'shop' FROM lines JOIN events t ON t.n = (e->>'item')::int`
	p, tasks := planOf(t, strings.NewReplacer("VIEW lines", "VIEW parts", "FROM lines", "FROM parts").Replace(deployed))
	c := releasecheck.Compare(p, tasks, inventoryOfTopology(t, withoutReductions(t, deployed)), releasecheck.Facts{})
	require.NoError(t, c.Err())
	c.Next.EnableReductions(p)
	require.Len(t, p.SQL[0].Reductions, 2)
	require.False(t, slices.ContainsFunc(p.SQL[0].Reductions, isEnabled))
}

func isEnabled(r *graph.Reduction) bool { return r.Enabled.Load() }

func TestTiesAmongElementsAreBrokenByTheWholeParent(t *testing.T) {
	for _, query := range []string{
		`SELECT doc->>'shop' AS shop FROM (SELECT doc, row_number() OVER (ORDER BY ts) AS place` + cartLines + `) r WHERE place = 1`,
		`SELECT doc->>'shop' AS shop, sum(i) OVER (ORDER BY ts ROWS UNBOUNDED PRECEDING)` + cartLines,
		`SELECT doc->>'shop' AS shop, lag(i) OVER (ORDER BY ts)` + cartLines,
	} {
		sql := documents + view + query
		results := func(top *stream.Topology) (rows []string) {
			j := start(t, top, streamtest.Clock(noon))
			j.put("carts", "", order("aaaaaaaa", 5)) // it has the lesser text, but the greater length
			j.put("carts", "", order("b", 5))
			j.Finish()
			for _, r := range j.ReceivedBytes("out") {
				rows = append(rows, string(r.Value))
			}
			return rows
		}
		want := results(withoutReductions(t, sql))
		require.NotEmpty(t, want)
		require.Equal(t, want, results(topology(t, sql)), query)
	}
}

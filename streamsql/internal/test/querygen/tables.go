package querygen

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/streamsql/internal/test/pgoracle"
)

// start is the earliest event time. It precedes streamtest's clock, so no row is ahead of the wall clock.
var start = time.Date(2025, 12, 30, 23, 59, 45, 0, time.UTC)

// tableForms has the primary key of each table, and whether it has a watermark.
var tableForms = map[string]struct {
	key       string
	watermark bool
}{
	"accounts": {key: "id"},
	"holdings": {key: "s, id"},
	"lookup":   {key: "id"}, // complete before other tables get rows, so that a processing-time join has one result
	"rates":    {key: "id", watermark: true},
	"notes":    {},
	"clicks":   {watermark: true},
	"orders":   {watermark: true},
}

// key returns the columns of a table's primary key.
func (g *generator) key(name string) string {
	if g.composite && (name == "rates" || name == "lookup") {
		return "s, id"
	}
	return tableForms[name].key
}

type table struct {
	relation
	definition string
	input      []arrival
}

// arrival is a record with the time at which it is sent.
type arrival struct {
	pgoracle.Record
	second int
	load   string // brings the table in PostgreSQL to its rows after the record
}

// table returns one of tableForms, and creates it on first use.
func (g *generator) table(name string) relation {
	if i := slices.IndexFunc(g.tables, func(t *table) bool { return t.name == name }); i >= 0 {
		return g.tables[i].relation
	}
	form := tableForms[name]
	t := &table{relation: relation{name: name, appendOnly: form.key == "", keyed: form.key != ""}}
	t.columns = []column{{"id", integer}, {"ts", g.eventTime}}
	for _, k := range kinds {
		t.columns = append(t.columns, column{string(k), k})
	}
	l := g.layout(t)
	columns, clauses, options := l.definitions(g, t), "", l.options
	if t.keyed {
		clauses = ", PRIMARY KEY (" + g.key(name) + ")"
	}
	primaryKey := clauses
	if form.watermark {
		clauses += ", WATERMARK FOR ts AS ts - INTERVAL '5 seconds'"
	}
	final, versions := g.fill(t, l.load)
	for i := range t.input {
		l.encode(&t.input[i].Record)
	}
	load := primaryKey + "); " + l.load(name, final)
	if name == "rates" {
		options += ", history = '1 hour'"
		load += "; CREATE TABLE versions (LIKE rates, deleted boolean); " + l.load("versions", versions)
	}
	t.definition = fmt.Sprintf("CREATE TABLE %s (%s%s;\n", name, columns, dialects(clauses+") WITH (topic = '"+name+"'"+options+")", load))
	g.tables = append(g.tables, t)
	return t.relation
}

// fill generates a table's input. It returns the final rows, and all versions including deletions.
func (g *generator) fill(t *table, load func(table string, rows []string) string) (final, versions []string) {
	rows, second, count := map[string]string{}, 0, 12
	if t.keyed {
		count = 20
	}
	for i := range count {
		second += pick(g, 1, 1, 2, 2, 3, 5)
		at := start.Add(time.Duration(second) * time.Second)
		row, key := g.row(t, at)
		a := arrival{pgoracle.Record{Topic: t.name, Key: key, Value: marshal(row), Time: at}, second, ""}
		switch {
		case t.appendOnly:
			a.Key = fmt.Sprint(i)
			if i > 0 && g.sometimes("duplicate row", 6) {
				second = t.input[i-1].second
				a.Value, a.second = t.input[i-1].Value, second
			}
		case g.sometimes("delete", 5):
			a.Value, row["deleted"] = "", true
		}
		if rows[a.Key] = a.Value; a.Value == "" {
			delete(rows, a.Key)
		}
		a.load = "DELETE FROM " + t.name + "; " + load(t.name, slices.Sorted(maps.Values(rows)))
		switch t.name {
		case "lookup":
			a.second = 0
		case "rates":
			a.second += 4 // versions arrive after the rows that need them
		}
		t.input, versions = append(t.input, a), append(versions, marshal(row))
	}
	return slices.Sorted(maps.Values(rows)), versions
}

// row returns a row of t, and its Kafka key if t has a primary key.
func (g *generator) row(t *table, at time.Time) (row map[string]any, key string) {
	if t.appendOnly {
		at = at.Add(-time.Duration(pick(g, 0, 0, 0, 1, 1000, 2000, 4000)) * time.Millisecond)
		if g.micros {
			at = at.Add(time.Duration(pick(g, 0, 1, 500, 999)) * time.Microsecond)
		}
	}
	row = map[string]any{"id": g.IntN(10), "ts": at.Format(time.RFC3339Nano)}
	if g.eventTime == timestamp {
		row["ts"] = strings.TrimSuffix(at.Format(time.RFC3339Nano), "Z")
	}
	for _, k := range kinds {
		switch {
		case g.sometimes("missing field", 16):
		case g.sometimes("null field", 10):
			row[string(k)] = nil
		case k == text && g.sometimes("other JSON as text", 10):
			row[string(k)] = json.RawMessage(pick(g, "1.50", "true", `["a"]`))
		case k != jsonb && g.sometimes("value as string", 10):
			row[string(k)] = pick(g, types[k].values...)
		default:
			row[string(k)] = jsonValue(k, pick(g, types[k].values...))
		}
	}
	switch {
	case t.name == "notes" && g.sometimes("NULL time", 10):
		row["ts"] = nil
	case g.key(t.name) == "s, id":
		row["s"], row["id"] = pick(g, "a", "ab", ""), g.IntN(4)
		return row, marshal([]any{row["s"], row["id"]})
	case t.name == "rates", t.name == "lookup":
		row["id"] = g.IntN(5)
	}
	return row, marshal(row["id"])
}

// jsonValue returns the JSON form of a value that is given as text.
func jsonValue(k kind, value string) any {
	if slices.Contains([]kind{boolean, integer, bigint, double, numeric, jsonb}, k) && json.Valid([]byte(value)) {
		return json.RawMessage(value)
	}
	return value
}

func marshal(v any) string { return string(must(json.Marshal(v))) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

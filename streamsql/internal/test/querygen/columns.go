package querygen

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/streamsql/internal/test/pgoracle"
)

var aliases = map[kind][]string{
	integer: {"smallint"}, double: {"real"}, text: {"varchar(20)", "uuid"}, jsonb: {"json"},
	timestamp: {"timestamp(6)"}, timestampTZ: {"timestamptz(3)"},
}

// A layout says where the records of a table have its columns. PostgreSQL loads plain rows, and then computes the same expressions.
type layout struct {
	generated map[string]string // expressions by column
	updates   []string          // the assignments for PostgreSQL
	extra     string            // the definition of a column that only generated ones read
	options   string
	encoding
	keyBytes int // of an integer key
	moves    []func(r *pgoracle.Record, fields map[string]json.RawMessage)
}

func (g *generator) layout(t *table) *layout {
	l := &layout{generated: map[string]string{}}
	l.chooseEncoding(g, t)
	if l.format == "text" || !g.sometimes("generated columns", 2) {
		return l
	}
	if t.keyed {
		l.keyColumn(g, t)
	}
	if tableForms[t.name].watermark {
		l.timeColumn(g)
	}
	if t.name != "lookup" {
		l.metadataColumns(g)
	}
	// s can be in the primary key.
	if k := pick(g, kinds...); k != text && l.generated[string(k)] == "" {
		ordinary := slices.DeleteFunc(slices.Clone(t.columns), func(c column) bool { return c.sql == string(k) || l.generated[c.sql] != "" })
		l.compute(string(k), g.expression(k, ordinary, 1))
	}
	return l
}

// compute generates a column. Its field stays in the records, where it must be ignored.
func (l *layout) compute(name, expression string) {
	weir, postgres := split(expression)
	l.generated[name] = weir
	l.updates = append(l.updates, name+" = "+postgres)
}

// move generates a column whose field put stores elsewhere in the record, unless it is NULL.
func (l *layout) move(name, expression string, put func(r *pgoracle.Record, fields map[string]json.RawMessage, text string)) {
	l.generated[name] = expression
	l.moves = append(l.moves, func(r *pgoracle.Record, fields map[string]json.RawMessage) {
		if text := string(fields[name]); text != "" && text != "null" {
			put(r, fields, strings.Trim(text, `"`))
		}
		delete(fields, name)
	})
}

func (l *layout) keyColumn(g *generator, t *table) {
	expression := "(kafka_key()::jsonb->>1)::int"
	if l.hasRecordKey() {
		expression = "(kafka_key()::jsonb->>'id')::int"
	} else if g.key(t.name) == "id" {
		expression = "kafka_key()::int"
		l.keyBytes = map[string]int{"int": 4, "long": 8}[g.choose("key format", "text", "int", "long")]
	}
	if l.keyBytes > 0 {
		l.options += ", key_format = 'integer'"
	}
	l.move("id", expression, func(*pgoracle.Record, map[string]json.RawMessage, string) {})
}

func (l *layout) timeColumn(g *generator) {
	l.options += g.choose("advance", "", ", idle = '1000 days', advance_when_idle = 'true'")
	if g.sometimes("late topic", 2) {
		l.options += ", late = '" + g.name("late") + "'"
	}
	if !g.micros && g.sometimes("Kafka timestamp", 2) {
		l.move("ts", "kafka_timestamp()", func(r *pgoracle.Record, _ map[string]json.RawMessage, text string) {
			r.Time = must(time.Parse(time.RFC3339Nano, strings.TrimSuffix(text, "Z")+"Z"))
		})
		return
	}
	l.extra += ", meta jsonb"
	if g.sometimes("Kafka timestamp beside the event time", 2) {
		l.extra += ", sent timestamptz" + dialects(" GENERATED ALWAYS AS (kafka_timestamp())", "")
	}
	l.move("ts", "(meta->>'dt')::"+types[g.eventTime].name, func(_ *pgoracle.Record, fields map[string]json.RawMessage, text string) {
		fields["meta"] = json.RawMessage(marshal(map[string]string{"dt": text}))
	})
}

func (l *layout) metadataColumns(g *generator) {
	if g.sometimes("header", 2) {
		k := pick(g, integer, bigint, date, interval)
		l.move(string(k), "kafka_header('h')::"+types[k].name, func(r *pgoracle.Record, _ map[string]json.RawMessage, text string) {
			r.Headers = r.Headers.With("h", []byte("replaced")).With("h", []byte(text))
		})
	}
	if g.sometimes("partition and offset", 4) { // their values depend on the variant
		l.compute("b", dialects("kafka_partition() >= 0 AND kafka_offset() >= 0 AND ", "")+"s > 'a'")
	}
}

// definitions returns the column list of a table in both dialects.
func (l *layout) definitions(g *generator, t *table) string {
	var all []string
	for _, c := range t.columns {
		postgres := types[c.kind].name
		if c.kind == numeric && l.generated[c.sql] == "" { // an expression could exceed the precision
			postgres += g.choose("numeric column", "", "(12,2)")
		}
		weir := postgres
		if aliases[c.kind] != nil && g.IntN(4) == 0 {
			weir = g.choose("alias", aliases[c.kind]...)
		}
		if e := l.generated[c.sql]; e != "" {
			weir += " GENERATED ALWAYS AS (" + e + ")" + g.choose("generated", "", " STORED")
		}
		all = append(all, c.sql+" "+dialects(weir, postgres))
	}
	return strings.Join(all, ", ") + l.extra
}

// load returns the statements that fill a table of PostgreSQL.
func (l *layout) load(name string, rows []string) string {
	sql := fmt.Sprintf("INSERT INTO %s SELECT * FROM %s", name, pgoracle.Rows(name, rows))
	if len(l.updates) > 0 {
		sql += fmt.Sprintf("; UPDATE %s SET %s", name, strings.Join(l.updates, ", "))
	}
	return sql
}

// encode rearranges a record that has a plain row and a text key.
func (l *layout) encode(r *pgoracle.Record) {
	defer l.serialize(r)
	if l.keyBytes > 0 {
		r.Key = string(binary.BigEndian.AppendUint64(nil, must(strconv.ParseUint(r.Key, 10, 64)))[8-l.keyBytes:])
	}
	if r.Value == "" || len(l.moves) == 0 {
		return
	}
	fields := unmarshal[object](r.Value)
	for _, move := range l.moves {
		move(r, fields)
	}
	r.Value = marshal(fields)
}

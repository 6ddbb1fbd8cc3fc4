package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/streamsql/internal/test/pgoracle"
)

var (
	tableKey  = pattern(`,\s*primary key\s*\(([^)]*)\)`)
	columnKey = pattern(`((?:^|,)\s*([\w"]+) [^,]*?)primary key`)
)

type table struct {
	key  string            // the columns of the primary key, if any
	rows map[string]string // as of the end of the log, by Kafka key
}

// createTable adds a table. One that is neither append-only nor keyed gets a hidden key, so that its rows can change.
func (c *catalog) createTable(name, body string, appendOnly bool) *relation {
	body = mapTypes(body)
	t := &relation{name: name, table: &table{}}
	if m := tableKey.FindStringSubmatch(body); m != nil {
		t.table.key = m[1]
	} else if m := columnKey.FindStringSubmatch(body); m != nil {
		t.table.key = m[2]
	}
	// PostgreSQL gets no primary key, because an INSERT in these files replaces a row.
	plain := columnKey.ReplaceAllString(tableKey.ReplaceAllString(watermarkClause.ReplaceAllString(body, ""), ""), "$1")
	t.broken = c.db.Exec(fmt.Sprintf("CREATE TABLE %s (%s)", name, plain))
	t.definition = fmt.Sprintf("CREATE TABLE %s (%s) WITH (topic = '%[1]s');", name, body)
	if columns, err := c.columns(name); err == nil && !appendOnly && t.table.key == "" {
		t.definition = fmt.Sprintf(`CREATE TABLE %s_keyed (corpus_key text PRIMARY KEY, %s) WITH (topic = '%[1]s');
			CREATE VIEW %[1]s AS SELECT %[3]s FROM %[1]s_keyed;`, name, body, columns)
	}
	c.live = append(c.live, t)
	return t
}

func (c *catalog) send(t *relation, key, value string) {
	at := time.Date(2025, 1, 1, 0, 0, len(c.log), 0, time.UTC)
	c.log = append(c.log, change{t, pgoracle.Record{Topic: t.name, Key: key, Value: value, Time: at}})
}

// modify runs an INSERT, UPDATE or DELETE in PostgreSQL, and logs the rows that it changed.
func (c *catalog) modify(t *relation, statement string) error {
	key := cmp.Or(t.table.key, "ctid")
	if strings.Contains(key, ",") {
		key = "replace(jsonb_build_array(" + key + ")::text, ', ', ',')"
	}
	rows, err := c.db.Query(fmt.Sprintf(`%s
		; DELETE FROM %s WHERE ctid NOT IN (SELECT max(ctid) FROM %[2]s GROUP BY %s);
		SELECT %[3]s, to_jsonb(r.*) || jsonb_build_object('corpus_key', ctid) FROM %[2]s r ORDER BY r.ctid`, statement, t.name, key))
	if err != nil {
		return err
	}
	current := map[string]string{}
	for _, row := range rows {
		if row[0] == pgoracle.Null {
			return fmt.Errorf("table %s has a NULL primary key, which PostgreSQL forbids too", t.name)
		}
		current[row[0]] = row[1]
	}
	for _, key := range slices.Sorted(maps.Keys(t.table.rows)) {
		if current[key] == "" {
			c.send(t, key, "")
		}
	}
	for _, row := range rows {
		if t.table.rows[row[0]] != row[1] {
			c.send(t, row[0], row[1])
		}
	}
	t.table.rows = current
	return nil
}

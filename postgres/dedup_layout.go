package postgres

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/stream"
)

// processedLayout holds the SQL for a validated table of processed events. It is immutable.
type processedLayout struct {
	name         tableName
	columns      [columnRoles]string // quoted; "" if absent
	types        [columnRoles]string
	otherIndexes map[string]bool // unique indexes that do not identify events
	pooled       bool            // the connection goes through a pooler, which may not support prepared statements

	insertOne string // takes the consumer and the fields of an EventID
	selectNew string // takes the consumer and arrays of tenants and events; returns the ordinals of new events, ascending
}

// processedDefinition is the result of processedDefinitionOf.
type processedDefinition struct {
	User    string
	Backend uint32
	Missing []string // privileges
	Columns []processedColumn
	Uniques []struct {
		Name, Drop string
		Primary    bool
		Columns    []string
	}
}

type processedColumn struct {
	Name     string
	Type     string // without a length, because a cast to varchar(5) would truncate silently
	Category string // as pg_type.typcategory
	Required bool   // not null, and without a default
}

// processedDefinitionOf is one statement without errors for a missing table, because it may run in the user's transaction.
const processedDefinitionOf = `
SELECT json_build_object('user', quote_ident(current_user), 'backend', pg_backend_pid(),
  'missing', ARRAY(SELECT p FROM unnest($2::text[]) p WHERE NOT has_any_column_privilege(c.oid, p)),
  'columns', ARRAY(
    SELECT json_build_object('name', a.attname, 'category', t.typcategory,
      'type', format_type(CASE t.typtype WHEN 'd' THEN t.typbasetype ELSE t.oid END, -1),
      'required', a.attnotnull AND NOT a.atthasdef AND a.attidentity = '' AND t.typdefault IS NULL)
    FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid
    WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum),
  'uniques', ARRAY(
    SELECT json_build_object('name', x.relname, 'primary', i.indisprimary,
      'drop', coalesce('ALTER TABLE ' || $1::text || ' DROP CONSTRAINT ' || quote_ident(k.conname), 'DROP INDEX ' || x.oid::regclass),
      'columns', ARRAY(SELECT a.attname FROM pg_attribute a
        WHERE a.attrelid = c.oid AND a.attnum = ANY ((i.indkey::int2[])[0:i.indnkeyatts - 1])))
    FROM pg_index i JOIN pg_class x ON x.oid = i.indexrelid
      LEFT JOIN pg_constraint k ON k.conindid = x.oid AND k.conrelid = c.oid AND k.contype IN ('p', 'u')
    WHERE i.indrelid = c.oid AND i.indisunique AND i.indimmediate AND i.indisvalid AND i.indpred IS NULL AND i.indexprs IS NULL))::text
FROM pg_class c WHERE c.oid = to_regclass($1::text)`

var errNoProcessedTable = errors.New("the table of processed events does not exist")

// describe reads and validates the table's definition. A mismatch is a permanent error that includes the SQL to fix it.
func (p *processedTable) describe(ctx context.Context, q catalogReader, privileges []string) (*processedLayout, error) {
	var text string
	err := q.QueryRow(ctx, processedDefinitionOf, pgx.QueryExecModeExec, p.table().quoted(), privileges).Scan(&text)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil, errNoProcessedTable
	}
	if err != nil {
		return nil, classifyCheckError(fmt.Errorf("read the definition of table %s: %w", p.table(), err))
	}
	var def processedDefinition
	if err := json.Unmarshal([]byte(text), &def); err != nil {
		return nil, err
	}
	var m mismatches
	l := &processedLayout{name: p.table(), otherIndexes: map[string]bool{}}
	p.checkColumns(&def, l, &m)
	p.checkIndexes(&def, l, &m)
	if missing := strings.Join(def.Missing, ", "); missing != "" {
		m.add(fmt.Sprintf("user %s lacks %s", def.User, missing), "GRANT %s ON %s TO %s", missing, l.name.quoted(), def.User)
	}
	if len(m.problems) > 0 {
		return nil, stream.Permanent(fmt.Errorf("table %s cannot store processed events: %s. Select another table or other columns "+
			"with postgres.ProcessedEvents, or run:\n%s;", l.name, strings.Join(m.problems, "; "), strings.Join(m.fixes, ";\n")))
	}
	conn, _ := q.(*pgx.Conn)
	if tx, ok := q.(pgx.Tx); ok {
		conn = tx.Conn()
	}
	l.pooled = conn == nil || conn.PgConn().PID() != def.Backend // a pooler announces a process ID of its own
	l.insertOne = l.insert(1, "(VALUES ($1::text, $2::text, $3::text, $4::text, $5::bigint)) AS r(consumer, c0, c1, c2, c3)") +
		" ON CONFLICT DO NOTHING"
	l.selectNew = l.newOrdinals()
	return l, nil
}

// mismatches collects the problems of a table, each with the statement that fixes it.
type mismatches struct{ problems, fixes []string }

func (m *mismatches) add(problem, fix string, args ...any) {
	m.problems, m.fixes = append(m.problems, problem), append(m.fixes, fmt.Sprintf(fix, args...))
}

// holds reports whether a column's type suits a role.
func (c processedColumn) holds(role int) bool {
	const text, enum, numeric = "S", "E", "N" // type categories
	switch role {
	case consumerColumn:
		return c.Category == text || c.Category == enum
	case versionColumn:
		return c.Category == text || c.Category == numeric
	}
	return c.Category == text || c.Category == enum || slices.Contains([]string{"uuid", "smallint", "integer", "bigint", "numeric"}, c.Type)
}

// checkColumns fills in the layout's columns.
func (p *processedTable) checkColumns(def *processedDefinition, l *processedLayout, m *mismatches) {
	names, table := p.names(), l.name.quoted()
	var existing []string
	for _, c := range def.Columns {
		existing = append(existing, c.Name)
	}
	for role, name := range names {
		want := defaultColumnType(role)
		switch i := slices.Index(existing, name); {
		case name == absent:
		case i < 0:
			problem := "it has no column " + name
			if len(m.problems) == 0 {
				problem += " (only " + strings.Join(existing, ", ") + ")"
			}
			m.add(problem, "ALTER TABLE %s ADD COLUMN %s %s", table, quoted(name), want)
		case !def.Columns[i].holds(role):
			m.add(fmt.Sprintf("column %s has type %s", name, def.Columns[i].Type),
				"ALTER TABLE %s ALTER COLUMN %s TYPE %s USING %[2]s::text::%[3]s", table, quoted(name), want)
		default:
			l.columns[role], l.types[role] = quoted(name), def.Columns[i].Type
		}
	}
	for _, c := range def.Columns {
		if !c.Required || slices.Contains(names[:], c.Name) {
			continue
		}
		fix := "DROP NOT NULL"
		if strings.HasPrefix(c.Type, "timestamp") {
			fix = "SET DEFAULT now()"
		}
		for _, u := range def.Uniques {
			if u.Primary && fix == "DROP NOT NULL" && slices.Contains(u.Columns, c.Name) && !slices.Contains(m.fixes, u.Drop) {
				m.fixes = append(m.fixes, u.Drop)
			}
		}
		m.add("column "+c.Name+" requires a value", "ALTER TABLE %s ALTER COLUMN %s %s", table, quoted(c.Name), fix)
	}
}

// checkIndexes requires a unique index on the columns that identify an event, and none on a part of them.
func (p *processedTable) checkIndexes(def *processedDefinition, l *processedLayout, m *mismatches) {
	key, found := p.key(), false
	for _, u := range def.Uniques {
		switch {
		case slices.ContainsFunc(u.Columns, func(c string) bool { return !slices.Contains(key, c) }):
			l.otherIndexes[u.Name] = true
		case len(u.Columns) == len(key):
			found = true
		default:
			m.add(fmt.Sprintf("the unique index on (%s) would treat different events as duplicates", strings.Join(u.Columns, ", ")), "%s", u.Drop)
		}
	}
	if !found {
		m.add(fmt.Sprintf("it has no unique index on (%s)", strings.Join(key, ", ")),
			"CREATE UNIQUE INDEX ON %s (%s)", l.name.quoted(), quotedList(key))
	}
}

// value returns the expression for a role's column. The consumer is a parameter, and the others are columns c0 to c3 of r.
func (l *processedLayout) value(role, consumerParam int) string {
	if role == consumerColumn {
		return fmt.Sprintf("$%d::text::%s", consumerParam, l.types[role])
	}
	return fmt.Sprintf("r.c%d::%s", role-1, l.types[role])
}

// insert returns a statement that stores the rows of from; see value.
func (l *processedLayout) insert(consumerParam int, from string) string {
	var columns, values []string
	for role, column := range l.columns {
		if column != "" {
			columns, values = append(columns, column), append(values, l.value(role, consumerParam))
		}
	}
	return fmt.Sprintf("INSERT INTO %s (%s) SELECT %s FROM %s", l.name.quoted(), strings.Join(columns, ", "), strings.Join(values, ", "), from)
}

// newOrdinals returns the selectNew query. The server compares the IDs, because a type such as uuid has several
// spellings of one value.
func (l *processedLayout) newOrdinals() string {
	var matches, groups []string
	for role, column := range l.columns[:eventColumn+1] {
		if column == "" {
			continue
		}
		matches = append(matches, "p."+column+" = "+l.value(role, 1))
		if role != consumerColumn {
			groups = append(groups, l.value(role, 1))
		}
	}
	return fmt.Sprintf(`SELECT ARRAY(SELECT min(r.n) FROM unnest($2::text[], $3::text[]) WITH ORDINALITY AS r(c0, c1, n)
		WHERE $1::text IS NOT NULL AND NOT EXISTS (SELECT FROM %s AS p WHERE %s) GROUP BY %s ORDER BY 1)`,
		l.name.quoted(), strings.Join(matches, " AND "), strings.Join(groups, ", "))
}

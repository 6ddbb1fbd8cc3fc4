// Package pgoracle runs SQL on PostgreSQL and as a Weir job, and compares the results.
package pgoracle

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/internal/test/kit/pgserver"
)

// Null stands for NULL in the rows of [DB.Query].
const Null = "NULL"

// DB is a private PostgreSQL server with one connection, in UTC and with the C collation. It is not safe for concurrent use.
type DB struct {
	server *pgserver.Server
	conn   *pgconn.PgConn
}

// Open starts a server. The caller must close it.
func Open() (*DB, error) {
	server, err := pgserver.Launch("timezone='UTC'", "jit=off", "log_min_messages=fatal")
	if err != nil {
		return nil, err
	}
	db := &DB{server: server}
	if err := db.connect(); err != nil {
		server.Close()
		return nil, err
	}
	return db, nil
}

func (db *DB) connect() error {
	ctx := context.Background()
	admin, err := pgconn.Connect(ctx, db.server.URL("postgres"))
	if err != nil {
		return err
	}
	defer admin.Close(ctx)
	if err := admin.Exec(ctx, "CREATE DATABASE oracle TEMPLATE template0 LOCALE 'C'").Close(); err != nil {
		return err
	}
	db.conn, err = pgconn.Connect(ctx, db.server.URL("oracle"))
	return err
}

// Close stops the server and removes its data.
func (db *DB) Close() {
	_ = db.conn.Close(context.Background()) // the server is killed next
	db.server.Close()
}

// Reset drops everything in the default schema.
func (db *DB) Reset() error { return db.Exec("DROP SCHEMA public CASCADE; CREATE SCHEMA public") }

// Exec runs statements in one transaction.
func (db *DB) Exec(sql string) error { return db.conn.Exec(context.Background(), sql).Close() }

// Query runs statements, and returns the rows of the last one as text.
func (db *DB) Query(sql string) ([][]string, error) {
	results, err := db.conn.Exec(context.Background(), sql).ReadAll()
	if err != nil || len(results) == 0 {
		return nil, err
	}
	var rows [][]string
	for _, fields := range results[len(results)-1].Rows {
		row := make([]string, len(fields))
		for i, field := range fields {
			if row[i] = string(field); field == nil {
				row[i] = Null
			}
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// Quote returns text as a SQL literal.
func Quote(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// Rows returns a FROM item that reads JSON objects as rows with the columns of relation.
func Rows(relation string, objects []string) string {
	return fmt.Sprintf("json_populate_recordset(NULL::%s, %s)", relation, Quote("["+strings.Join(objects, ",")+"]"))
}

// Compare returns an error unless the JSON objects are the rows of relation, in any order. Values are compared with PostgreSQL's
// equality, because SQL leaves open whether 1.0 or 1.00 represents a group.
func (db *DB) Compare(relation string, objects []string) error {
	differences, err := db.Query(fmt.Sprintf(`WITH want AS (TABLE %s), got AS (SELECT * FROM %s)
		(SELECT 'missing ' || to_json(r.*) FROM (TABLE want EXCEPT ALL TABLE got) r ORDER BY 1 LIMIT 5) UNION ALL
		(SELECT 'surplus ' || to_json(r.*) FROM (TABLE got EXCEPT ALL TABLE want) r ORDER BY 1 LIMIT 5)`, relation, Rows(relation, objects)))
	if err != nil || len(differences) == 0 {
		return err
	}
	var lines strings.Builder
	for _, row := range differences {
		lines.WriteString("\n" + row[0])
	}
	return fmt.Errorf("the %d rows differ from %s; the first differences:%s", len(objects), relation, &lines)
}

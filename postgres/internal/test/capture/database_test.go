package capture

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/weirstream/weir/postgres/internal/pgtest"
)

// database is a conformance.Server. No test of this package is parallel, so it may crash the shared server.
type database struct {
	server *pgtest.Server
	pool   *pgxpool.Pool
	topic  string
}

func newDatabase(t *testing.T, topic string, statements ...string) database {
	server := pgtest.SharedLogical(t)
	if err := server.Restart(); err != nil { // a failed test may have left it stopped
		t.Fatal(err)
	}
	return database{server, server.Pool(t, statements...), topic}
}

func (d database) Address() string { return d.pool.Config().ConnString() }
func (d database) Stop() error     { return d.server.Kill9() }

func (d database) Start() error {
	defer d.pool.Reset()
	return d.server.Restart()
}

// slotOf returns a slot name that is unique on the server: the name of the database.
func slotOf(dsn string) string {
	config, err := pgx.ParseConfig(dsn)
	if err != nil {
		panic(err)
	}
	return config.Database
}

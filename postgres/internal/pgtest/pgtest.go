// Package pgtest gives tests a real PostgreSQL, in a temporary directory of its own, which they may kill, pause and restart.
//
// It runs the programs of Debian's package postgresql, which need not be on the PATH. Tests that find them missing are skipped;
// with CI=true in the environment they fail instead.
package pgtest

import (
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/pgserver"
)

const startTimeout = pgserver.StartTimeout

// Server is a PostgreSQL server, with the methods that need a database driver.
type Server struct{ *pgserver.Server }

// Missing describes what must be installed to run a server, or returns "" if nothing is missing.
func Missing() string { return pgserver.Missing() }

// Launch is like [Start] for programs other than tests. The caller must close the server.
func Launch(settings ...string) (*Server, error) {
	s, err := pgserver.Launch(settings...)
	if err != nil {
		return nil, err
	}
	return &Server{s}, nil
}

// Start starts a server for the duration of the test, or skips the test if PostgreSQL is not installed. Settings use
// postgresql.conf syntax, such as "max_connections=10". Tests that do not disrupt the server should use [Shared].
func Start(t testing.TB, settings ...string) *Server {
	t.Helper()
	kafkatest.Require(t, Missing())
	s, err := Launch(settings...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the server's log ends with:\n%s", s.LogTail())
		}
		s.Close()
	})
	return s
}

// sharedServer is a server that starts on first use.
type sharedServer struct {
	sync.Mutex
	server *Server
	err    error
}

var shared, sharedLogical sharedServer

// Shared returns a server shared by all tests in the process, starting it on first use. It exits with the process.
func Shared(t testing.TB) *Server {
	t.Helper()
	kafkatest.Require(t, Missing())
	return shared.get(t)
}

// Logical holds the settings for logical replication, with room for the slots that tests leave behind.
var Logical = []string{"wal_level=logical", "max_replication_slots=200", "max_wal_senders=20", "wal_sender_timeout=10min"}

// SharedLogical is like [Shared] for a second server, which has the [Logical] settings. The creation of a slot waits for write
// transactions in all databases, so tests that keep one open must not be parallel.
func SharedLogical(t testing.TB) *Server {
	t.Helper()
	kafkatest.Require(t, Missing())
	return sharedLogical.get(t, Logical...)
}

func (s *sharedServer) get(t testing.TB, settings ...string) *Server {
	t.Helper()
	s.Lock()
	defer s.Unlock()
	if s.server == nil && s.err == nil {
		s.server, s.err = Launch(settings...)
	}
	if s.err != nil {
		t.Fatal(s.err)
	}
	return s.server
}

// Program returns the path of one of PostgreSQL's programs, such as pg_recvlogical.
func Program(name string) (string, error) { return pgserver.Program(name) }

var databases atomic.Int64

// Database creates an empty database with a unique name and returns its URL.
func (s *Server) Database(t testing.TB) string {
	t.Helper()
	name := fmt.Sprintf("test_%d_%d", os.Getpid(), databases.Add(1))
	ctx := context.Background()
	conn, err := pgx.Connect(ctx, s.URL("postgres"))
	if err == nil {
		defer conn.Close(ctx)
		_, err = conn.Exec(ctx, "CREATE DATABASE "+name)
	}
	if err != nil {
		t.Fatal(err)
	}
	return s.URL(name)
}

// Pool connects to an empty database, and runs the given statements in it.
func (s *Server) Pool(t testing.TB, statements ...string) *pgxpool.Pool {
	t.Helper()
	pool, err := pgxpool.New(context.Background(), s.Database(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pool.Close)
	for _, statement := range statements {
		if _, err := pool.Exec(context.Background(), statement); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}
	return pool
}

package pgtest

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/pgserver"
	"github.com/weirstream/weir/internal/test/kit/proc"
)

// QueryExecModes lists all of pgx's query modes.
var QueryExecModes = []pgx.QueryExecMode{
	pgx.QueryExecModeCacheStatement, pgx.QueryExecModeCacheDescribe, pgx.QueryExecModeDescribeExec,
	pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol,
}

// A Bouncer is a PgBouncer in transaction mode in front of all databases of a [Server]. It listens only on a Unix socket.
type Bouncer struct{ home string }

// Bouncer starts a PgBouncer for the duration of the test, or skips the test if it is not installed. Settings use
// pgbouncer.ini syntax, such as "default_pool_size=1". Server connections are used in rotation, so that consecutive
// transactions of a client run in different sessions once several are open.
func (s *Server) Bouncer(t testing.TB, settings ...string) *Bouncer {
	t.Helper()
	path, err := exec.LookPath("pgbouncer")
	if err != nil {
		path, err = exec.LookPath("/usr/sbin/pgbouncer")
	}
	missing := ""
	if err != nil {
		missing = "PgBouncer is not installed (on Debian, install the pgbouncer package): " + err.Error()
	}
	kafkatest.Require(t, missing)
	b := &Bouncer{}
	config, err := b.configure(s, settings)
	if err != nil {
		t.Fatal(err)
	}
	proc.StartInTest(t, s.Command(path, config)).Eventually(t, startTimeout, b.ping)
	return b
}

// configure creates the directory of the socket and the log, and returns the path of the configuration file.
func (b *Bouncer) configure(s *Server, settings []string) (path string, err error) {
	if b.home, err = os.MkdirTemp(s.Host(), "bouncer-"); err != nil {
		return "", err
	}
	if uid, gid := pgserver.Owner(); uid != os.Geteuid() {
		if err := os.Chown(b.home, uid, gid); err != nil {
			return "", err
		}
	}
	lines := append([]string{
		"[databases]", "* = host=" + s.Host() + " port=5432 user=postgres",
		"[pgbouncer]", "pool_mode=transaction", "server_round_robin=1", "auth_type=any", "default_pool_size=8",
		"listen_port=5432", "unix_socket_dir=" + b.home, "logfile=" + b.log(),
	}, settings...)
	path = filepath.Join(b.home, "pgbouncer.ini")
	return path, os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o644)
}

func (b *Bouncer) log() string { return filepath.Join(b.home, "log") }

func (b *Bouncer) ping() error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	conn, err := pgx.Connect(ctx, b.URL("postgres"))
	if err != nil {
		log, _ := os.ReadFile(b.log())
		return fmt.Errorf("pgtest: PgBouncer does not accept connections: %w\n%s", err, log)
	}
	return conn.Close(ctx)
}

// URL returns the URL that connects to a database through PgBouncer, as the superuser.
func (b *Bouncer) URL(database string) string {
	return "postgres:///" + database + "?user=postgres&host=" + url.QueryEscape(b.home)
}

// Pool connects through PgBouncer to the database of direct, in the given query mode.
func (b *Bouncer) Pool(t testing.TB, direct *pgxpool.Pool, mode pgx.QueryExecMode) *pgxpool.Pool {
	t.Helper()
	config, err := pgxpool.ParseConfig(b.URL(direct.Config().ConnConfig.Database))
	if err != nil {
		t.Fatal(err)
	}
	config.ConnConfig.DefaultQueryExecMode = mode
	return Connect(t, config)
}

// InMode connects to the database of pool again, in the given query mode.
func InMode(t testing.TB, pool *pgxpool.Pool, mode pgx.QueryExecMode) *pgxpool.Pool {
	t.Helper()
	config := pool.Config()
	config.ConnConfig.DefaultQueryExecMode = mode
	return Connect(t, config)
}

// Connect opens a pool for the duration of the test.
func Connect(t testing.TB, config *pgxpool.Config) *pgxpool.Pool {
	t.Helper()
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pool.Close)
	return pool
}

package commands

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/pgserver"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
)

const password = "hunter2"

// A database is a PostgreSQL server that jobs on real Kafka know as shop. No command may print its password.
type database struct {
	*pgserver.Server
	t           *testing.T
	url         string
	brokers     []string
	http, state string
}

func newDatabase(t *testing.T, schema string) *database {
	t.Parallel()
	kafkatest.Require(t, pgserver.Missing())
	server, err := pgserver.Launch("wal_level=logical", "timezone='Asia/Kolkata'", "datestyle='German'", "intervalstyle='sql_standard'")
	require.NoError(t, err)
	t.Cleanup(server.Close)
	db := &database{Server: server, t: t, url: server.URL("postgres") + "&password=" + password, brokers: kafkatest.Shared(t).Addrs()}
	db.http, db.state = kafkatest.ReservedAddress(t), t.TempDir()
	db.exec(schema)
	return db
}

// try returns the first value of the last statement.
func (db *database) try(sql string) (string, error) {
	return db.tryIn("postgres", sql)
}

func (db *database) tryIn(name, sql string) (string, error) {
	ctx := context.Background()
	conn, err := pgconn.Connect(ctx, db.URL(name))
	if err != nil {
		return "", err
	}
	defer conn.Close(ctx)
	results, err := conn.Exec(ctx, sql).ReadAll()
	if err != nil || len(results[len(results)-1].Rows) == 0 {
		return "", err
	}
	return string(results[len(results)-1].Rows[0][0]), nil
}

func (db *database) exec(sql string) string {
	db.t.Helper()
	result, err := db.try(sql)
	require.NoError(db.t, err, sql)
	return result
}

func (db *database) launch(args ...string) *streamruntest.Process {
	streamrun, err := streamruntest.Build()
	require.NoError(db.t, err)
	_, err = streamruntest.BuildSQL()
	require.NoError(db.t, err)
	crm := "WEIR_DATABASE_CRM=" + db.URL("crm") // a test that needs a second database creates it
	args = append([]string{"WEIR_DATABASE_SHOP=" + db.url, crm, "WEIR_SESSION_TIMEOUT=6s", streamrun}, args...)
	p := streamruntest.Launch(db.t, exec.Command("env", args...))
	db.t.Cleanup(func() { require.NotContains(db.t, p.Out.String()+p.Err.String(), password) })
	return p
}

func (db *database) run(status int, args ...string) string {
	db.t.Helper()
	p := db.launch(append(args, "--brokers", db.brokers[0])...)
	err := p.Wait(db.t)
	require.Equal(db.t, status, p.Cmd.ProcessState.ExitCode(), "%v: %v", args, err)
	return strings.ReplaceAll(p.Out.String()+p.Err.String(), `\"`, `"`)
}

// refusal returns the output of a job that does not start.
func (db *database) refusal(file string) string {
	db.t.Helper()
	return db.run(1, "run", file, "--state-dir", db.state)
}

func (db *database) start(file string, more ...string) *streamruntest.Process {
	return db.launch(append([]string{"run", file, "--brokers", db.brokers[0], "--state-dir", db.state, "--http", db.http}, more...)...)
}

// await waits until two queries have the same rows.
func (db *database) await(job *streamruntest.Process, got, want string) {
	db.t.Helper()
	job.Eventually(db.t, func() error { return db.compare(got, want) })
}

// compare fails unless two queries have the same rows, as text.
func (db *database) compare(got, want string) error {
	differences, err := db.try(fmt.Sprintf(`WITH got AS (SELECT r::text FROM (%s) r), want AS (SELECT r::text FROM (%s) r)
		SELECT string_agg(left(r, 300), E'\n') FROM (SELECT 'surplus ' || r AS r FROM (TABLE got EXCEPT ALL TABLE want) a
		UNION ALL SELECT 'missing ' || r FROM (TABLE want EXCEPT ALL TABLE got) b LIMIT 10) d`, got, want))
	if differences != "" {
		return fmt.Errorf("%s differs:\n%s", got, differences)
	}
	return err
}

// readiness returns the text of /readyz.
func (db *database) readiness() (string, error) {
	response, err := http.Get("http://" + db.http + "/readyz")
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NotContains(db.t, string(text), password)
	return string(text), err
}

func (db *database) awaitReadiness(job *streamruntest.Process, pattern string) {
	db.t.Helper()
	job.Eventually(db.t, func() error {
		text, err := db.readiness()
		if err == nil && !regexp.MustCompile(pattern).MatchString(text) {
			return fmt.Errorf("/readyz returns %s", text)
		}
		return err
	})
}

package commands

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
)

// A deployedFile is a SQL file that a test edits as the job advises, together with its running instance.
type deployedFile struct {
	*database
	text, backups string
	job           *streamruntest.Process
}

func newDeployedFile(t *testing.T, schema, text string) *deployedFile {
	return &deployedFile{database: newDatabase(t, schema), text: text, backups: t.TempDir()}
}

func (f *deployedFile) path() string { return write(f.t, "job.sql", f.text) }

func (f *deployedFile) replace(old, with string) {
	require.Contains(f.t, f.text, old)
	f.text = strings.ReplaceAll(f.text, old, with)
}

func (f *deployedFile) stop() {
	if f.job != nil {
		require.NoError(f.t, f.job.Stop(f.t, syscall.SIGTERM))
		f.job = nil
	}
}

func (f *deployedFile) restart(more ...string) {
	f.stop()
	f.job = f.start(f.path(), more...)
}

// deploy runs the command while the deployed release is running, and then replaces that.
func (f *deployedFile) deploy(more ...string) string {
	f.t.Helper()
	output := f.run(0, append([]string{"deploy", f.path(), f.backups}, more...)...)
	f.restart()
	return output
}

// logged waits for a pattern in the log, and returns its group.
func (f *deployedFile) logged(pattern string) string {
	f.t.Helper()
	return strings.ReplaceAll(f.job.AwaitOutput(f.t, &f.job.Err, pattern), `\"`, `"`)
}

const newTopicsAdvice = `(write a new topic in the file in place of .*? and run)`

// moveToNewTopics follows the advice that matches newTopicsAdvice.
func (f *deployedFile) moveToNewTopics(advice string) {
	for _, match := range regexp.MustCompile(`of ([\w-]+)`).FindAllStringSubmatch(advice, -1) {
		f.replace("'"+match[1]+"'", "'"+match[1]+"x'")
	}
	f.text += strings.Join(printedCall.FindAllString(advice, -1), "")
}

const (
	vaultSchema = `CREATE TABLE accounts (id int PRIMARY KEY, tier text, cents int); ALTER TABLE accounts REPLICA IDENTITY FULL;
		INSERT INTO accounts SELECT n, chr(97 + n % 3), n FROM generate_series(1, 12) n;
		CREATE TABLE holds (id int PRIMARY KEY); CREATE PUBLICATION vault_shop FOR TABLE accounts, holds;`
	vaultQuery = "SELECT tier, sum(cents) FROM accounts WHERE tier <= 'b' GROUP BY tier"
	vaultSQL   = `SET application_name = 'vault';
		CREATE TABLE accounts (id int PRIMARY KEY, tier text, cents int) WITH (topic = 'vault-accounts', database = 'shop', table = 'accounts');
		CREATE TABLE holds (id int PRIMARY KEY) WITH (topic = 'vault-holds', database = 'shop', table = 'holds');
		CREATE MATERIALIZED VIEW held WITH (database = 'shop', table = 'held') AS SELECT id FROM holds;
		CREATE MATERIALIZED VIEW sums WITH (database = 'shop', table = 'sums') AS ` + vaultQuery + ";"
)

func TestCaptureStartsOverAfterALostSlotAndARecreatedDatabase(t *testing.T) {
	f := newDeployedFile(t, vaultSchema, vaultSQL)
	f.restart()
	f.await(f.job, "TABLE sums", vaultQuery)
	f.stop()

	elsewhere := f.anotherInstance()
	elsewhere.brokers = kafkatest.Fake(t).ListenAddrs()
	require.Contains(t, elsewhere.refusal(f.path()), "a job of the same name on another Kafka cluster")

	f.replace("tier <=", "tier::text <=") // the comparison of an enum would be refused, and the cast keeps the state
	f.exec("CREATE TYPE tier AS ENUM ('a', 'b', 'c'); ALTER TABLE accounts ALTER tier TYPE tier USING tier::tier")
	f.exec("ALTER SYSTEM SET max_slot_wal_keep_size = 0")
	f.exec("SELECT pg_reload_conf(); DELETE FROM accounts WHERE tier = 'a'")
	for f.exec("SELECT wal_status FROM pg_replication_slots") != "lost" {
		f.exec("UPDATE accounts SET cents = cents + 1; SELECT pg_switch_wal(); CHECKPOINT")
	}
	f.exec("ALTER SYSTEM RESET max_slot_wal_keep_size")
	f.exec("SELECT pg_reload_conf()")
	f.restart()
	advice := f.logged("slot is lost.*" + newTopicsAdvice)
	partial := strings.Replace(f.text, "vault-holds", "vault-holds2", 1) + "CALL backfill('holds', 1);"
	require.Contains(t, f.run(78, "deploy", write(t, "job.sql", partial), f.backups), "no longer follow the database")
	f.moveToNewTopics(advice)
	f.deploy()
	f.await(f.job, "TABLE sums", vaultQuery)
	f.exec("INSERT INTO holds VALUES (1)")
	f.await(f.job, "TABLE held", "TABLE holds")
	f.stop()

	f.exec("SELECT pg_terminate_backend(active_pid, 60000) FROM pg_replication_slots WHERE active")
	f.exec("SELECT pg_drop_replication_slot('vault_shop'); DROP PUBLICATION vault_shop; DROP SCHEMA public CASCADE; CREATE SCHEMA public;" +
		vaultSchema + "CREATE TYPE tier AS ENUM ('a', 'b', 'c'); ALTER TABLE accounts ALTER tier TYPE tier USING tier::tier;" +
		"DELETE FROM accounts WHERE tier = 'b'")
	f.run(0, "reset", f.path(), "--dir", f.state, "--execute")
	refusal := f.refusal(f.path())
	require.Contains(t, refusal, "no longer follow the database")
	f.moveToNewTopics(regexp.MustCompile(newTopicsAdvice).FindString(refusal))
	f.deploy()
	f.await(f.job, "TABLE sums", vaultQuery)
	f.await(f.job, "TABLE held", "TABLE holds")
	f.awaitReadiness(f.job, "^ready")

	f.replace("vault-accountsxx", "vault-accountsx")
	f.text += "CALL backfill('accounts', 9);"
	f.deploy()
	f.logged("(repaired a topic).*vault-accountsx")
	f.await(f.job, "TABLE sums", vaultQuery)
	f.awaitReadiness(f.job, "^ready")
}

const (
	archiveSchema = `CREATE TABLE docs (id int PRIMARY KEY, title text, body text); ALTER TABLE docs REPLICA IDENTITY FULL;
		INSERT INTO docs SELECT n, n, n FROM generate_series(1, 4) n; CREATE PUBLICATION %s_shop FOR TABLE docs;`
	archiveQuery = "SELECT id, title FROM docs"
	archiveSQL   = `SET application_name = '%s';
		CREATE TABLE docs (id int PRIMARY KEY, title text) WITH (topic = '%[1]s-docs', database = 'shop', table = 'docs', exclude = '');
		CREATE MATERIALIZED VIEW titles WITH (database = 'shop', table = 'titles') AS ` + archiveQuery + ";"
	refillCall = `(CALL backfill\('shop.public.titles', \d+\);)`
)

func startArchive(t *testing.T, app string) *deployedFile {
	f := newDeployedFile(t, fmt.Sprintf(archiveSchema, app), fmt.Sprintf(archiveSQL, app))
	f.restart()
	f.await(f.job, "TABLE titles", archiveQuery)
	return f
}

func TestPrintedBackfillRefillsATableAfterADropAndARollback(t *testing.T) {
	f := startArchive(t, "retitled")
	f.stop()
	f.exec("DROP TABLE titles; UPDATE docs SET title = 'new' WHERE id = 1")
	f.restart()
	f.await(f.job, "TABLE titles", "VALUES (1, 'new')")
	f.awaitReadiness(f.job, "has lost its rows.*"+refillCall)
	f.text += f.logged("has lost its rows.*" + refillCall)
	f.deploy()
	f.await(f.job, "TABLE titles", archiveQuery)
	f.awaitReadiness(f.job, "^ready")

	previous := f.text
	f.replace("FROM docs;", "FROM docs WHERE id > 2;")
	f.text += "CALL backfill('titles', 5);"
	id := regexp.MustCompile(`--rollback (\S+)`).FindStringSubmatch(f.deploy())[1]
	f.await(f.job, "TABLE titles", archiveQuery+" WHERE id > 2")
	f.text = previous
	f.deploy("--rollback", id, "--replay-outputs", "--replay-into", "shop.public.titles")
	f.await(f.job, "TABLE titles", archiveQuery)
}

func TestEachWayPastALargeRowWorks(t *testing.T) {
	const large = "(SELECT string_agg(md5(n::text), '') FROM generate_series(1, %d) n)"
	f := startArchive(t, "large")
	f.exec("UPDATE docs SET title = 'a', body = " + fmt.Sprintf(large, 40_000) + " WHERE id = 1")
	f.replace("exclude = ''", f.logged(`(exclude = '[^']+')`))
	f.restart()
	f.await(f.job, "TABLE titles", archiveQuery)

	f.exec("UPDATE docs SET title = " + fmt.Sprintf(large, 40_000) + " WHERE id = 2")
	f.exec("UPDATE docs SET title = 'corrected' WHERE id = 2")
	f.moveToNewTopics(f.logged(`shorten or delete the row in public.docs.*` + newTopicsAdvice))
	f.deploy()
	f.await(f.job, "TABLE titles", archiveQuery)

	f.exec("UPDATE docs SET title = " + fmt.Sprintf(large, 40_000) + " WHERE id = 3")
	limit := map[string]string{"max.message.bytes": f.logged(`set max.message.bytes=(\d+) for topic large-docsx, and before that`)}
	topics, err := kadm.NewClient(kafkatest.NewClient(t, f.brokers)).ListTopics(t.Context())
	require.NoError(t, err)
	for _, topic := range topics.Names() {
		if regexp.MustCompile(`^large-.*-(changelog|repartition)$`).MatchString(topic) {
			kafkatest.SetTopicConfigs(t, f.brokers, topic, limit)
		}
	}
	kafkatest.SetTopicConfigs(t, f.brokers, "large-docsx", limit)
	f.await(f.job, "TABLE titles", archiveQuery)
}

const hourlySQL = `SET application_name = 'hourly';
	CREATE TABLE sales (n int, ts timestamptz, WATERMARK FOR ts AS ts) WITH (topic = 'hourly-sales');
	CREATE MATERIALIZED VIEW hours WITH (database = 'shop', table = 'hours') AS
		SELECT window_start, sum(n) FROM tumble(sales, ts, INTERVAL '1 hour') GROUP BY 1;`

func TestBackfillThatCannotCorrectAWindowedTableIsRefused(t *testing.T) {
	f := newDeployedFile(t, "SELECT 1", hourlySQL)
	kafkatest.CreateTopic(t, f.brokers, "hourly-sales", 1, nil)
	for _, sale := range []string{`{"n":1,"ts":"2026-03-01 10:00Z"}`, `{"n":2,"ts":"2026-03-01 11:30Z"}`} {
		kafkatest.Produce(t, f.brokers, &kgo.Record{Topic: "hourly-sales", Value: []byte(sale)})
	}
	f.restart()
	f.await(f.job, "SELECT sum FROM hours", "VALUES (1), (2)")

	f.exec("TRUNCATE hours")
	refill := write(t, "job.sql", f.text+"CALL backfill('hours', 1);")
	require.Contains(t, f.run(78, "deploy", refill, f.backups), "lacks the results that were written to it")
	f.restart()
	call := f.logged(`is empty although the job has run before.*give the view a new table.*(CALL [^;]*;)`)
	f.replace("table = 'hours'", "table = 'hours2'")
	f.text += strings.Replace(call, "database.schema.table", "shop.public.hours2", 1)
	f.deploy()
	f.await(f.job, "SELECT sum FROM hours2", "VALUES (1), (2)")

	f.replace("sum(n)", "sum(-n)")
	withStart := write(t, "job.sql", f.text+"CALL backfill('hours', 2, '2026-03-01 00:00Z');")
	require.Contains(t, f.run(5, "plan", withStart), "keeps its old rows")
	f.text += "CALL backfill('hours', 2);"
	require.Contains(t, f.run(1, "plan", f.path()), "has the results of the deployed query")
	f.replace("table = 'hours2'", "table = 'hours3'")
	f.replace(strings.Replace(call, "database.schema.table", "shop.public.hours2", 1), "")
	f.deploy()
	f.await(f.job, "SELECT sum FROM hours3", "VALUES (-1), (-2)")

	f.text += "CALL backfill('hours', 3);"
	require.Contains(t, f.run(0, "deploy", f.path(), f.backups), "has not corrected table shop.public.hours3")
}

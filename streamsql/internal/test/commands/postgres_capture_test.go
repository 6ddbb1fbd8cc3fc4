package commands

import (
	"fmt"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

const (
	monthsSchema = `CREATE TABLE orders (id int, month int, cents int, PRIMARY KEY (id, month)) PARTITION BY LIST (month);
		CREATE TABLE january PARTITION OF orders FOR VALUES IN (1); CREATE TABLE february PARTITION OF orders FOR VALUES IN (2);
		INSERT INTO orders VALUES (1, 1, 1), (2, 1, 10), (3, 2, 100), (4, 2, 1000); CREATE PUBLICATION months_shop FOR TABLE orders`
	monthsQuery = "SELECT month, count(*), sum(cents) FROM orders GROUP BY month"
	monthsSQL   = `SET application_name = 'months';
		CREATE TABLE orders (id int, month int, cents int, PRIMARY KEY (id, month))
			WITH (topic = 'months-orders', database = 'shop', table = 'orders');
		CREATE MATERIALIZED VIEW totals WITH (database = 'shop', table = 'totals') AS ` + monthsQuery + ";"
)

// awaitEqual waits until the job is ready, and its table totals has the result of a query.
func (f *deployedFile) awaitEqual(query string) {
	f.t.Helper()
	f.await(f.job, "TABLE totals", query)
	f.awaitReadiness(f.job, "^ready")
}

// runPrinted waits until /readyz has a problem, and runs the statements that the log has for it.
func (f *deployedFile) runPrinted(problem string) {
	f.t.Helper()
	f.awaitReadiness(f.job, problem+".* run: ALTER")
	f.exec(f.logged(problem + `.*? run: (ALTER .*;)`))
}

func TestViewsFollowATableThatLosesRowsWithoutADelete(t *testing.T) {
	f := newDeployedFile(t, monthsSchema, monthsSQL)
	f.restart()
	f.awaitEqual(monthsQuery)

	// The lock keeps the copy of the other partition from ending.
	f.stop()
	f.exec("DROP TABLE january")
	go func() {
		_, _ = f.try("BEGIN; LOCK february IN ROW EXCLUSIVE MODE; UPDATE february SET cents = 0; SELECT pg_sleep(600)")
	}()
	const sleeper = "FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
	kafkatest.Eventually(t, time.Minute, func() error {
		_, err := f.try("SELECT 1 / count(*) " + sleeper)
		return err
	})
	f.restart()
	f.awaitReadiness(f.job, "table public.orders is being copied again.*was dropped")
	f.exec("SELECT pg_terminate_backend(pid) " + sleeper)
	f.awaitEqual(monthsQuery)

	f.exec("TRUNCATE orders; INSERT INTO orders VALUES (4, 2, 7), (5, 2, 70)")
	f.awaitEqual(monthsQuery)
	f.exec("DROP TABLE february")
	f.awaitEqual(monthsQuery)
}

const (
	usersSchema = `CREATE TABLE users (id int PRIMARY KEY, cents int, region text NOT NULL DEFAULT 'north');
		ALTER TABLE users REPLICA IDENTITY FULL; INSERT INTO users VALUES (1, 5), (2, 50);`
	usersQuery = "SELECT id > 1 AS is_new, sum(cents) FROM users GROUP BY 1"
	usersSQL   = `SET application_name = '%s';
		CREATE TABLE users (id int PRIMARY KEY, cents int) WITH (topic = '%[1]s-users', database = 'shop', table = 'users');
		CREATE MATERIALIZED VIEW totals WITH (database = 'shop', table = 'totals') AS ` + usersQuery + ";"
)

func TestJobIsNotReadyWhileADeclaredTableIsNotCapturedWhole(t *testing.T) {
	const child = "CREATE TABLE staff () INHERITS (users); INSERT INTO staff VALUES (3, 100);"
	f := newDeployedFile(t, usersSchema+child, fmt.Sprintf(usersSQL, "whole"))
	refusal := f.refusal(f.path())
	require.Contains(t, refusal, "other tables inherit from public.users")
	require.NotRegexp(t, "PUBLICATION|REPLICA IDENTITY", refusal)
	statements := regexp.MustCompile(`ALTER TABLE .*;`)
	f.exec(statements.FindString(refusal))
	f.exec(statements.FindString(f.refusal(f.path())))
	f.restart()
	f.awaitEqual(usersQuery)

	f.exec("ALTER TABLE staff INHERIT users")
	f.runPrinted("other tables inherit")
	f.awaitEqual(usersQuery)

	f.exec("ALTER PUBLICATION whole_shop DROP TABLE users; DELETE FROM users WHERE id = 1")
	f.runPrinted("lacks a table")
	f.awaitEqual(usersQuery)

	f.exec("ALTER PUBLICATION whole_shop SET (publish = 'insert'); DELETE FROM users; INSERT INTO users VALUES (7, 7)")
	f.runPrinted("omits some kinds")
	f.awaitEqual(usersQuery)
}

// A table that becomes the first partition of its successor stays in the publication, which the successor does not join.
func TestJobIsNotReadyWhileAPartitionIsNotPublished(t *testing.T) {
	f := newDeployedFile(t, usersSchema+"CREATE PUBLICATION divided_shop FOR TABLE users", fmt.Sprintf(usersSQL, "divided"))
	f.restart()
	f.awaitEqual(usersQuery)

	f.exec(`ALTER TABLE users RENAME TO early; CREATE TABLE users (LIKE early INCLUDING ALL) PARTITION BY RANGE (id);
		ALTER TABLE users ATTACH PARTITION early FOR VALUES FROM (0) TO (10)`)
	f.restart()
	f.exec("INSERT INTO users VALUES (3, 500)")
	f.awaitEqual(usersQuery) // the only partition is published

	f.exec("CREATE TABLE late PARTITION OF users FOR VALUES FROM (10) TO (20); INSERT INTO users VALUES (10, 5000)")
	f.runPrinted("lacks a table")
	f.awaitEqual(usersQuery)

	f.exec("ALTER TABLE users DETACH PARTITION early; UPDATE early SET cents = 0")
	f.awaitEqual(usersQuery)
}

// The test has its own broker, because the default retention of the shared one is unlimited.
func TestRowsOfACapturedTableDoNotExpireByDefault(t *testing.T) {
	const topic = "lasting-users"
	f := newDeployedFile(t, usersSchema+"CREATE PUBLICATION lasting_shop FOR TABLE users", fmt.Sprintf(usersSQL, "lasting"))
	cluster := kafkatest.Fake(t, kfake.SeedTopics(1, topic))
	f.brokers = cluster.ListenAddrs()
	var mayAlter atomic.Bool
	cluster.ControlKey(int16(kmsg.IncrementalAlterConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		resp := req.ResponseKind().(*kmsg.IncrementalAlterConfigsResponse)
		resp.Resources = []kmsg.IncrementalAlterConfigsResponseResource{{ErrorCode: kerr.TopicAuthorizationFailed.Code}}
		return resp, nil, !mayAlter.Load()
	})
	require.Contains(t, f.refusal(f.path()), "--topic lasting-users --add-config retention.ms=-1")

	mayAlter.Store(true)
	f.restart()
	f.awaitEqual(usersQuery)
	admin := kadm.NewClient(kafkatest.NewClient(t, f.brokers))
	retention, err := client.FindDefaultRetention(t.Context(), admin, topic)
	require.NoError(t, err)
	require.Empty(t, retention.Limits)

	_, err = admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "retention.ms"}}, topic)
	require.NoError(t, err)
	mayAlter.Store(false)
	f.restart()
	f.logged("(can expire)")
	f.exec("DELETE FROM users WHERE id = 1")
	f.awaitEqual(usersQuery) // a deployed job keeps running
}

func TestRowsOfAnUpdatingViewDoNotExpireByDefault(t *testing.T) {
	brokers := kafkatest.Fake(t, kfake.SeedTopics(1, "clicks", "events", "counts")).ListenAddrs()
	kafkatest.CreateTopic(t, brokers, "chosen", 1, map[string]string{"cleanup.policy": "compact,delete"})
	run(t, 0, "run", "--once", "--brokers", brokers[0], "--state-dir", t.TempDir(), write(t, "job.sql", `SET application_name = 'lasting';
		CREATE TABLE clicks (n int) WITH (topic = 'clicks');
		CREATE MATERIALIZED VIEW events WITH (topic = 'events') AS SELECT n FROM clicks;
		CREATE MATERIALIZED VIEW counts WITH (topic = 'counts') AS SELECT n, count(*) FROM clicks GROUP BY n;
		CREATE MATERIALIZED VIEW chosen WITH (topic = 'chosen') AS SELECT n, sum(n) FROM clicks GROUP BY n;`))
	for topic, expires := range map[string]bool{"clicks": true, "events": true, "counts": false, "chosen": true} {
		retention, err := client.FindDefaultRetention(t.Context(), kadm.NewClient(kafkatest.NewClient(t, brokers)), topic)
		require.NoError(t, err)
		require.Equal(t, expires, len(retention.Limits) > 0, topic)
	}
}

func TestOnlyDeclaredColumnsReachKafka(t *testing.T) {
	f := newDeployedFile(t, usersSchema+"CREATE PUBLICATION private_shop FOR TABLE users", fmt.Sprintf(usersSQL, "private"))
	values := func() (all string) {
		for _, r := range kafkatest.ReadAll(t, f.brokers, "private-users", kgo.ReadCommitted())[0] {
			all += string(r.Value)
		}
		return all
	}
	f.restart()
	f.awaitEqual(usersQuery)
	f.exec("ALTER TABLE users ADD reset_token text; UPDATE users SET reset_token = 'secret', cents = cents + 1")
	f.awaitEqual(usersQuery)
	require.NotRegexp(t, "secret|north", values())

	const regions = "SELECT region, sum(cents) FROM users GROUP BY 1"
	f.replace("cents int)", "cents int, region text NOT NULL)")
	f.text += "CREATE MATERIALIZED VIEW regions WITH (database = 'shop', table = 'regions') AS " + regions + "; CALL backfill('users', 1);"
	f.deploy()
	f.await(f.job, "TABLE regions", regions)
	f.awaitEqual(usersQuery)
	require.NotContains(t, values(), "secret")
}

// A topic keeps getting a column that the file no longer declares.
func TestWayPastALargeUndeclaredColumnPublishesNoOtherColumn(t *testing.T) {
	f := newDeployedFile(t, fmt.Sprintf(archiveSchema, "narrow"), fmt.Sprintf(archiveSQL, "narrow"))
	f.restart()
	f.awaitReadiness(f.job, "^ready")
	f.replace(", exclude = ''", "")
	f.restart()
	f.exec("UPDATE docs SET title = 'a'")
	f.await(f.job, "TABLE titles", archiveQuery)

	f.exec(`ALTER TABLE docs ADD reset_token text DEFAULT 'secret';
		UPDATE docs SET title = 'b', body = (SELECT string_agg(md5(n::text), '') FROM generate_series(1, 40000) n) WHERE id = 1`)
	advice := f.logged("omit the row's largest column.*?" + newTopicsAdvice)
	require.NotContains(t, f.job.Err.String(), "option exclude")
	f.moveToNewTopics(advice)
	f.deploy()
	f.await(f.job, "TABLE titles", archiveQuery)
	for _, r := range kafkatest.ReadAll(t, f.brokers, "narrow-docsx", kgo.ReadCommitted())[0] {
		require.NotRegexp(t, "secret|body", string(r.Value))
	}
}

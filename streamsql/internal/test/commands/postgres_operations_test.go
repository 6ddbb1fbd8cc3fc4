package commands

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

const (
	billingUsers = `CREATE TABLE users (id uuid PRIMARY KEY, tier text, password text); ALTER TABLE users REPLICA IDENTITY FULL;
		INSERT INTO users SELECT md5(n::text)::uuid, 't' || n % 3, 'secret' FROM generate_series(0, 9) n;`
	billingSchema = `CREATE TABLE invoices (id int PRIMARY KEY, payer uuid, cents int, at timestamp);
		INSERT INTO invoices SELECT n, md5((n % 10)::text)::uuid, n, now() + n * interval '1 s' FROM generate_series(1, 200) n;
		CREATE TABLE refunds (id int PRIMARY KEY); INSERT INTO refunds VALUES (1), (2);
		CREATE TABLE payments (payer uuid, at timestamp, PRIMARY KEY (payer, at));
		CREATE TABLE precious (tier text PRIMARY KEY, sum bigint); INSERT INTO precious VALUES ('mine', 1);
		CREATE PUBLICATION billing_shop FOR TABLE invoices, refunds;`
	revenueQuery  = "SELECT tier, sum(cents) FROM invoices JOIN users ON payer = users.id GROUP BY tier"
	paymentsQuery = "SELECT payer, at FROM invoices GROUP BY 1, 2"
	billingSQL    = eventual + `SET application_name = 'billing';
		CREATE TABLE users (id uuid PRIMARY KEY, tier text) WITH (topic = 'crm.users', database = 'crm', table = 'users', exclude = 'password');
		CREATE TABLE invoices (id int PRIMARY KEY, payer uuid, cents int, at timestamp)
			WITH (topic = 'shop.invoices', database = 'shop', table = 'invoices');
		CREATE MATERIALIZED VIEW payments WITH (database = 'shop', table = 'payments') AS ` + paymentsQuery + `;
		CREATE MATERIALIZED VIEW revenue WITH (database = 'shop', table = 'revenue', partitions = 2) AS ` + revenueQuery + ";"
	refundsSQL = `CREATE TABLE refunds (id int PRIMARY KEY) WITH (topic = 'shop.refunds', database = 'shop', table = 'refunds');
		CREATE MATERIALIZED VIEW refunded WITH (database = 'shop', table = 'refunded') AS SELECT id FROM refunds;
		CALL backfill('refunds', 1);`
)

// anotherInstance returns db with the address and the directory of another instance of the job.
func (db *database) anotherInstance() *database {
	other := *db
	other.http, other.state = kafkatest.ReservedAddress(db.t), db.t.TempDir()
	return &other
}

func TestTwoDatabasesThroughOutagesMigrationsAndADeployment(t *testing.T) {
	db := newDatabase(t, billingSchema+billingUsers) // that copy of the users serves the expected results
	db.exec("CREATE DATABASE crm")
	_, err := db.tryIn("crm", billingUsers+"CREATE PUBLICATION billing_crm FOR TABLE users")
	require.NoError(t, err)
	edit := func(old, with, more string) string {
		return write(t, "billing.sql", strings.Replace(billingSQL, old, with, 1)+more)
	}
	file, backups := write(t, "billing.sql", billingSQL), t.TempDir()
	db.run(0, "plan", file)
	require.Contains(t, db.refusal(edit("'password'", "'pasword'", "")), `no published column "pasword"`)
	require.Contains(t, db.refusal(edit("'revenue'", "'precious'", "")), "rows that this application has not written")

	require.NoError(t, db.Kill9())
	job := db.start(file)
	db.anotherInstance().start(file)
	db.awaitReadiness(job, "waiting for database crm")
	require.NoError(t, db.Restart())
	db.await(job, "TABLE revenue", revenueQuery)
	db.await(job, "TABLE payments", paymentsQuery)
	for _, r := range kafkatest.ReadAll(t, db.brokers, "crm.users", kgo.ReadCommitted())[0] {
		require.NotContains(t, string(r.Value), "secret")
	}
	db.exec("DELETE FROM invoices WHERE id % 7 = 0")
	db.await(job, "TABLE payments", paymentsQuery)
	moved := edit("'revenue'", "'precious'", "CALL backfill('shop.public.precious', 1);")
	require.Contains(t, db.run(78, "deploy", moved, backups), `TRUNCATE "public"."precious"`)
	db.await(job, "TABLE precious", "VALUES ('mine', 1)")

	// The lock holds the deployment in its correction, where the server is killed.
	next := edit("sum(cents)", "sum(-cents)", refundsSQL+"CALL backfill('revenue', 1);")
	next = write(t, "billing.sql", strings.Replace(read(t, next), "'password'", "''", 1))
	db.run(5, "plan", next)
	db.await(job, "TABLE revenue", revenueQuery)
	go func() { _, _ = db.try("BEGIN; LOCK revenue IN SHARE MODE; SELECT pg_sleep(600)") }()
	db.await(job, "SELECT count(*) FROM pg_locks WHERE relation = 'revenue'::regclass AND mode = 'ShareLock' AND granted", "SELECT 1")
	deployment := db.launch("deploy", next, backups, "--brokers", db.brokers[0])
	db.await(deployment, "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND query ~ 'weir_wanted'", "SELECT 1")
	require.NoError(t, db.Kill9())
	deployment.AwaitOutput(t, &deployment.Err, "waiting for a sink database")
	require.NoError(t, db.Restart())
	require.NoError(t, deployment.Wait(t))

	// The replaced instances stay up, and must leave the capture to the one that knows the new table.
	db = db.anotherInstance()
	job = db.start(next)
	db.await(job, "TABLE refunded", "TABLE refunds")
	db.await(job, "SELECT tier, -sum FROM revenue", revenueQuery)
	job.AwaitOutput(t, &job.Err, "copied a table.*public.users") // for the column that is no longer excluded

	db.exec("ALTER TABLE invoices RENAME cents TO amount; UPDATE invoices SET amount = amount + 1")
	db.awaitReadiness(job, "public.invoices has no column cents")
	require.Equal(t, "3", db.exec("SELECT count(sum) FROM revenue"))
	db.exec("ALTER TABLE invoices RENAME amount TO cents")
	db.await(job, "SELECT tier, -sum FROM revenue", revenueQuery)
}

package commands

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

const (
	shopSchema = `CREATE TABLE customers (id bigint PRIMARY KEY, country text);
		CREATE TABLE orders (id bigserial PRIMARY KEY, customer bigint, amount numeric);
		INSERT INTO customers SELECT n, 'c' || nullif(n % 20, 0) FROM generate_series(0, 99) n;`
	shopChanges = `INSERT INTO orders (customer, amount) SELECT random() * 99, (random() * 100)::numeric(5,2) FROM generate_series(1, 500);
		UPDATE orders SET amount = amount + 1, id = -id WHERE random() < 0.1;
		DELETE FROM orders WHERE random() < 0.1;
		UPDATE customers SET country = 'c' || nullif((random() * 20)::int, 0) WHERE random() < 0.1 AND id > 0;`
)

func example(t *testing.T) string {
	path, err := filepath.Abs(repository + "/streamsql/examples/spending.sql")
	require.NoError(t, err)
	return path
}

var viewQuery = regexp.MustCompile(`SELECT[^;]*`)

func TestSpendingExampleStaysExactAfterKillsAndAnEdit(t *testing.T) {
	db, file := newDatabase(t, shopSchema+shopChanges), example(t)
	text := read(t, file)
	db.exec(regexp.MustCompile(`ALTER TABLE .*"orders";`).FindString(db.refusal(file)))
	job := db.start(file)
	check := func() {
		t.Helper()
		db.exec(shopChanges)
		db.await(job, "TABLE spending", viewQuery.FindString(text))
	}
	check()
	require.Len(t, kafkatest.ReadAll(t, db.brokers, "db.orders", kgo.ReadCommitted()), 1, "partitions")

	pid, err := strconv.Atoi(job.AwaitOutput(t, &job.Err, `pid=(\d+)`))
	require.NoError(t, err)
	for i := range 10 {
		db.exec(shopChanges)
		if i == 7 {
			require.NoError(t, syscall.Kill(pid, syscall.SIGKILL))
		}
	}
	check()

	db.exec(shopChanges)
	require.NoError(t, db.Kill9())
	db.awaitReadiness(job, "capture of database shop")
	require.NoError(t, db.Restart())
	check()

	// The edit removes groups, including NULL, and changes the others. A constraint interrupts its deployment.
	text = strings.Replace(text, "GROUP BY", "WHERE amount > 50 AND country > 'c2' GROUP BY", 1)
	text += printedCall.FindString(db.run(1, "plan", write(t, "spending.sql", text)))
	edited, backups := write(t, "spending.sql", text), t.TempDir()
	db.exec("ALTER TABLE spending ADD CONSTRAINT frozen CHECK (orders < 0) NOT VALID")
	require.Contains(t, db.run(1, "deploy", edited, backups), "cannot correct table shop.public.spending")
	db.await(job, "TABLE spending", viewQuery.FindString(read(t, file)))
	require.Contains(t, db.run(1, "plan", file), "interrupted", "the old release must not resume")
	db.exec("ALTER TABLE spending DROP CONSTRAINT frozen;" + shopChanges)
	require.NoError(t, job.Stop(t, syscall.SIGTERM))
	job = db.start(edited, "--deploy", backups)
	check()

	db.exec("TRUNCATE orders")
	check()
	db.awaitReadiness(job, "^ready")

	require.NoError(t, job.Stop(t, syscall.SIGTERM))
	db.run(0, "reset", edited, "--dir", db.state, "--execute")
	require.NotEmpty(t, kafkatest.ReadAll(t, db.brokers, "reports-shop-ingest", kgo.ReadCommitted())[0])
	require.Contains(t, db.refusal(edited), "has rows from before a reset")
}

const typedColumns = `b boolean, i int, n bigint, f double precision, d numeric, p numeric(6,2), "t""; --" text, day date, ts timestamp,
	tz timestamptz, span interval`

const typedRows = `INSERT INTO "Odd'; table" VALUES
	(1, true, -2147483648, 9223372036854775807, 1e23, 1.500, 1.5, E'\'); DROP TABLE copy; -- \\ " é\n', '0044-03-15 BC',
		'0001-01-01 01:02:03.000004 BC', '2026-03-01 12:00+02', '-1 year -2 days +03:04:05.6', '{"a": [1.0, null]}', gen_random_uuid(), 1, 0.5),
	(2, false, 0, 0, 'NaN', 'NaN', 0, '\N', 'infinity', '-infinity', 'infinity', '-3 days -1 hour', '"x"', NULL, NULL, NULL),
	(3, NULL, 1, NULL, '-Infinity', 'Infinity', NULL, '', NULL, '12026-01-01', NULL, '0', '[]', NULL, NULL, NULL);
	INSERT INTO "Odd'; table" (id) VALUES (4);
	INSERT INTO "Odd'; table" (id, i, j) SELECT 5, 5, jsonb_agg(md5(n::text)) FROM generate_series(1, 3000) n; -- out of line`

func TestEveryTypeIsReadWrittenAndUsedAsAKey(t *testing.T) {
	const columns = `(id int PRIMARY KEY, ` + typedColumns + `, j jsonb, u uuid, s smallint, x real)`
	const keys = `b, i, n, f, d, p, "t""; --", day, ts, tz, span`
	db := newDatabase(t, `CREATE TABLE "Odd'; table" `+columns+`; ALTER TABLE "Odd'; table" REPLICA IDENTITY FULL;
		CREATE PUBLICATION all_types_shop FOR TABLE "Odd'; table"; CREATE VIEW source AS TABLE "Odd'; table";
		CREATE TABLE existing (LIKE source, PRIMARY KEY (id));`+typedRows)
	views := map[string]string{
		"copy": "SELECT * FROM source", "existing": "SELECT * FROM source",
		`"by ""all"""`: "SELECT " + keys + ", count(*) FROM source GROUP BY " + keys,
		"by_text":      `SELECT "t""; --", count(*) FROM source GROUP BY 1`,
	}
	text := eventual + `SET application_name = 'All-types';
		CREATE TABLE source ` + columns + ` WITH (topic = 'typed', database = 'shop', table = '"Odd''; table"');`
	for table, query := range views {
		text += fmt.Sprintf("CREATE MATERIALIZED VIEW v%d WITH (database = 'shop', table = '%s', partitions = 2) AS %s;",
			len(table), table, query)
	}
	job := db.start(write(t, "types.sql", text))
	check := func(change string) {
		t.Helper()
		db.exec(change)
		for table, query := range views {
			db.await(job, "TABLE "+table, query)
		}
	}
	check("SELECT 1")
	check("UPDATE source SET id = id + 10, i = i + 1")
	check("DELETE FROM source")
	check(typedRows)
	require.NoError(t, job.Stop(t, syscall.SIGTERM))

	// One view gets a new table, and another is repaired. Its correct rows, with their NULL keys, are not written.
	const versions = `SELECT string_agg(xmin::text, ',' ORDER BY i) FROM "by ""all""" WHERE b IS NULL`
	before := db.exec(`UPDATE "by ""all""" SET count = 7, n = CASE WHEN b THEN n END WHERE b IS NOT NULL;` + versions)
	text, views["moved"] = strings.Replace(text, "'copy'", "'moved'", 1), views["copy"]
	delete(views, "copy")
	text += printedCall.FindString(db.run(1, "plan", write(t, "types.sql", text))) + "CALL backfill('v12', 1);"
	job = db.start(write(t, "types.sql", text), "--deploy", t.TempDir())
	check("SELECT 1")
	require.Equal(t, before, db.exec(versions))
	check("DELETE FROM source WHERE id > 2")
}

func TestMismatchesWithTheDatabaseAreRefusedAtTheStart(t *testing.T) {
	db := newDatabase(t, `CREATE TABLE customers (id bigint, land text, PRIMARY KEY (land, id));
		CREATE TABLE orders (id bigint PRIMARY KEY, customer text, amount numeric);
		CREATE PUBLICATION reports_shop FOR TABLE orders (id, customer)`)
	refusal := db.refusal(example(t))
	for _, problem := range []string{
		"spending.sql:4:14: public.customers has no column country", "declare PRIMARY KEY (land, id)", "has type text, not bigint",
		"column amount of public.orders is generated or not published", `ALTER PUBLICATION "reports_shop" ADD TABLE "public"."customers";`,
	} {
		require.Contains(t, refusal, problem)
	}
	db.url += "&connect_timeout=" + password
	require.Contains(t, db.refusal(example(t)), "WEIR_DATABASE_SHOP is not a valid URL")
	db.url = ""
	require.Contains(t, db.refusal(example(t)), "set WEIR_DATABASE_SHOP")
	require.Contains(t, run(t, 0, "describe", example(t)), "shop.public.spending")
}

func TestDevWithItsEmbeddedBrokerUsesNoDatabase(t *testing.T) {
	require.Contains(t, run(t, 1, "dev", example(t), "--once"), "supply rows with --load db.customers=")
	saved := filepath.Join(t.TempDir(), "spending.csv")
	run(t, 0, "dev", example(t), "--once", "--load", "db.customers="+write(t, "c.csv", "id,country\n1,no\n"),
		"--load", "db.orders="+write(t, "o.csv", "id,customer,amount\n1,1,2.50\n"), "--save", "shop.public.spending="+saved)
	require.Contains(t, read(t, saved), "no,1,2.50")
}

// Each row of the source changes more rows of the view than a batch has.
func TestReaderOfASerialViewSeesOnlyWholeCommits(t *testing.T) {
	db := newDatabase(t, `CREATE TABLE items (id int PRIMARY KEY); INSERT INTO items SELECT generate_series(1, 6000);
		CREATE TABLE rates (id int PRIMARY KEY, rate int); INSERT INTO rates VALUES (0, 1);
		CREATE PUBLICATION prices_shop FOR TABLE items, rates`)
	const query = "SELECT items.id, rate FROM items JOIN rates ON rates.id = items.id / 10000"
	job := db.start(write(t, "prices.sql", `SET application_name = 'prices'; SET consistency = 'serial';
		CREATE TABLE items (id int PRIMARY KEY) WITH (topic = 'prices-items', database = 'shop', table = 'items');
		CREATE TABLE rates (id int PRIMARY KEY, rate int) WITH (topic = 'prices-rates', database = 'shop', table = 'rates');
		CREATE MATERIALIZED VIEW prices WITH (database = 'shop', table = 'prices', key = 'id') AS `+query))
	db.await(job, "TABLE prices", query)
	db.exec("UPDATE rates SET rate = 2")
	db.await(job, "TABLE prices", query)
	require.Equal(t, "1", db.exec("SELECT count(DISTINCT xmin::text) FROM prices"))
}

const clicksSQL = `SET application_name = 'clicks';
CREATE TABLE clicks (n int, ts timestamptz, WATERMARK FOR ts AS ts) WITH (topic = 'clicks-in');
CREATE MATERIALIZED VIEW log WITH (database = 'shop', table = 'log') AS SELECT n FROM clicks;
CREATE MATERIALIZED VIEW total WITH (database = 'shop', table = 'total', key = 'id') AS SELECT 1 AS id, count(*) FROM clicks;
CREATE MATERIALIZED VIEW sums WITH (database = 'shop', table = 'sums', on_error = 'skip') AS SELECT n, sum(n) FROM clicks GROUP BY n;
CREATE MATERIALIZED VIEW visits WITH (database = 'shop', table = 'visits') AS
  SELECT window_start, window_end, count(*) FROM session(clicks, ts, INTERVAL '1 hour') GROUP BY 1, 2;
`

func TestTablesOfStreamsAndWindows(t *testing.T) {
	db := newDatabase(t, "CREATE TABLE sums (n int UNIQUE, sum bigint CHECK (sum < 4))")
	kafkatest.CreateTopic(t, db.brokers, "clicks-in", 1, nil)
	client := kafkatest.NewClient(t, db.brokers)
	for i, n := range []int{1, 1, 2, 3} {
		value := fmt.Appendf(nil, `{"n":%d,"ts":"2026-03-01 10:0%d"}`, n, i)
		require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "clicks-in", Value: value}).FirstErr())
	}
	file := write(t, "clicks.sql", clicksSQL)
	refusal := db.refusal(file)
	require.Equal(t, 1, strings.Count(refusal, "pid="), "the supervisor must not restart it: %s", refusal)
	db.exec(regexp.MustCompile(`ALTER TABLE \S+ ADD UNIQUE NULLS NOT DISTINCT \S+;`).FindString(refusal))
	job := db.start(file)
	db.await(job, "TABLE log", "VALUES (1), (1), (2), (3)")
	db.await(job, "TABLE total", "VALUES (1, 4)")
	db.await(job, "SELECT count FROM visits", "VALUES (4)")
	db.await(job, "TABLE sums", "VALUES (1, 2), (2, 2), (3, 3)")

	require.Contains(t, db.run(1, "plan", write(t, "clicks.sql", clicksSQL+"CALL backfill('log', 1);")), "write the past to a new sink")
	text := strings.Replace(clicksSQL, "sum(n) FROM clicks", "sum(n + 1) FROM clicks WHERE n > 1", 1)
	output := db.run(0, "deploy", write(t, "clicks.sql", text+"CALL backfill('sums', 1); CALL backfill('visits', 1);"), t.TempDir())
	require.Contains(t, output, "table shop.public.visits keeps its old rows")
	db.await(job, "TABLE sums", "VALUES (2, 3), (3, 3)") // the constraint rejects (3, 4)
}

func TestPrintedStatementsSufficeForAPartitionedTable(t *testing.T) {
	db := newDatabase(t, `CREATE TABLE payment (id int PRIMARY KEY, note text) PARTITION BY RANGE (id);
		CREATE TABLE "Early" PARTITION OF payment FOR VALUES FROM (0) TO (5);
		CREATE TABLE late PARTITION OF payment DEFAULT PARTITION BY HASH (id);
		CREATE TABLE latest PARTITION OF late FOR VALUES WITH (MODULUS 1, REMAINDER 0);
		INSERT INTO payment SELECT n, n FROM generate_series(1, 9) n`)
	file := write(t, "parts.sql", `SET application_name = 'parts';
		CREATE TABLE payment (id int PRIMARY KEY, note text) WITH (topic = 'parts-payment', database = 'shop', table = 'payment');
		CREATE MATERIALIZED VIEW notes WITH (database = 'shop', table = 'notes') AS SELECT * FROM payment`)
	db.exec(regexp.MustCompile(`ALTER TABLE .*"payment";`).FindString(db.refusal(file)))
	job := db.start(file)
	db.await(job, "TABLE notes", "TABLE payment")
	db.exec("UPDATE payment SET id = id + 10 WHERE id % 2 = 0")
	db.await(job, "TABLE notes", "TABLE payment")
}

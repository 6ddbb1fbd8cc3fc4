package commands

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const storeSchema = `ALTER DATABASE postgres SET timezone = 'Europe/Berlin';
	CREATE TYPE state AS ENUM ('open', 'paid');
	CREATE TABLE customers (id int PRIMARY KEY, name text, country text DEFAULT 'de', tags text[], settings jsonb, notes text);
	CREATE TABLE orders (id int, placed timestamptz, customer int, state state, amount numeric(12,2), PRIMARY KEY (id, placed))
		PARTITION BY RANGE (placed);
	CREATE TABLE february PARTITION OF orders FOR VALUES FROM ('2026-02-01') TO ('2026-03-01');
	CREATE TABLE march PARTITION OF orders FOR VALUES FROM ('2026-03-01') TO ('2026-04-01');
	INSERT INTO customers SELECT n, 'c' || n, (ARRAY['de', 'fr', NULL])[n % 3 + 1], ARRAY['a "b"', NULL, n::text], '{"mail": true}'
		FROM generate_series(1, 20) n;
	INSERT INTO orders SELECT n, timestamptz '2026-02-20 00:30' + n * INTERVAL '2 hours', n % 23, (enum_range(NULL::state))[n % 2 + 1],
		n * 1.25 FROM generate_series(1, 300) n;
	CREATE TABLE profiles (id int PRIMARY KEY, country text, tags text[], settings jsonb, notes text);`

var storeViews = map[string]string{
	"profiles": "SELECT id, country, tags, settings, notes FROM customers",
	"daily":    "SELECT date(placed AT TIME ZONE 'Europe/Berlin') AS day, count(*), sum(amount) FROM orders WHERE state = 'paid' GROUP BY 1",
	"countries": `SELECT country, count(o.id) AS orders, count(DISTINCT c.id) AS customers, count(settings) AS configured, sum(amount)
		FROM customers c LEFT JOIN orders o ON o.customer = c.id GROUP BY country`,
	"orphans": "SELECT id, placed, amount FROM orders o WHERE NOT EXISTS (SELECT FROM customers c WHERE c.id = o.customer)",
}

// The job has default settings, and its publication is the one that it prints.
func TestViewsOfAStoreFollowOrdinaryChanges(t *testing.T) {
	f := newDeployedFile(t, storeSchema, `SET application_name = 'store';
		CREATE TABLE customers (id int PRIMARY KEY, country text, tags text, settings jsonb, notes text)
			WITH (topic = 'store-customers', database = 'shop', table = 'customers');
		CREATE TABLE orders (id int, placed timestamptz, customer int, state text, amount numeric, PRIMARY KEY (id, placed))
			WITH (topic = 'store-orders', database = 'shop', table = 'orders');`)
	for name, query := range storeViews {
		f.text += "CREATE MATERIALIZED VIEW " + name + " WITH (database = 'shop', table = '" + name + "') AS " + query + ";"
	}
	_, statements, _ := strings.Cut(f.refusal(f.path()), "can run: ")
	f.exec(statements[:strings.LastIndex(strings.SplitN(statements, "\n", 2)[0], ";")])
	f.restart()
	for _, change := range []string{
		"ANALYZE",
		"UPDATE customers SET id = id + 100 WHERE id < 3; UPDATE orders SET placed = placed + INTERVAL '15 days' WHERE id < 9",
		"UPDATE customers SET notes = (SELECT string_agg(md5(n::text), '') FROM generate_series(1, 500) n) WHERE id = 5",
		"UPDATE customers SET country = NULL WHERE id = 5; UPDATE orders SET amount = NULL WHERE id % 7 = 0",
		"ALTER TABLE customers DROP country, ADD country text; UPDATE customers SET country = 'it' WHERE id > 15",
		"CREATE UNIQUE INDEX ON customers (id, coalesce(name, '')); ALTER TABLE orders ALTER amount TYPE numeric(14,3); DROP TABLE february",
		"ALTER TYPE state RENAME VALUE 'paid' TO 'settled'; ALTER TYPE state RENAME VALUE 'open' TO 'paid'",
		`CREATE TABLE next (LIKE customers INCLUDING ALL); ALTER TABLE next REPLICA IDENTITY FULL;
			INSERT INTO next SELECT * FROM customers WHERE id % 2 = 0; ALTER PUBLICATION store_shop ADD TABLE next;
			ALTER TABLE customers RENAME TO former; ALTER TABLE next RENAME TO customers`,
		"UPDATE customers SET settings = CASE id WHEN 4 THEN 'null'::jsonb END WHERE id < 8",
	} {
		t.Log(change)
		f.exec(change)
		for name, query := range storeViews {
			f.await(f.job, "TABLE "+name, query)
		}
		f.awaitReadiness(f.job, "^ready")
	}
}

// A second job would replace the rows of the first with ones that have only its own columns.
func TestTopicOfAnotherJobIsRefused(t *testing.T) {
	const (
		items = "CREATE TABLE items (id int PRIMARY KEY, a int) WITH (topic = 'first-items', database = 'shop', table = 'items');"
		query = "SELECT id, a FROM items"
		view  = "CREATE MATERIALIZED VIEW totals WITH (database = 'shop', table = 'totals') AS " + query + ";"
	)
	first := newDeployedFile(t, `CREATE TABLE items (id int PRIMARY KEY, a int, b int); INSERT INTO items VALUES (1, 10, 100);
		CREATE TABLE marks (id int PRIMARY KEY); INSERT INTO marks VALUES (1);
		CREATE PUBLICATION first_shop FOR TABLE items; CREATE PUBLICATION second_shop FOR TABLE items, marks`,
		"SET application_name = 'first';"+items+view)
	first.restart()
	first.awaitEqual(query)

	const marks = `SET application_name = 'second';
		CREATE TABLE marks (id int PRIMARY KEY) WITH (topic = 'second-marks', database = 'shop', table = 'marks');
		CREATE MATERIALIZED VIEW marked WITH (database = 'shop', table = 'marked') AS SELECT id FROM marks;`
	const refusal = "has written to topic first-items, and its rows"
	both := marks + strings.NewReplacer(" a ", " b ", "totals", "others").Replace(items+view)
	second := &deployedFile{database: first.anotherInstance(), text: both, backups: t.TempDir()}
	require.Contains(t, second.refusal(second.path()), refusal, "at the first start")
	second.text = marks
	second.restart()
	second.await(second.job, "TABLE marked", "TABLE marks")
	second.text = both + "CALL backfill('items', 1);"
	require.Contains(t, second.run(78, "deploy", second.path(), second.backups), refusal, "in a release")

	second.replace("first-items", "second-items")
	second.deploy()
	second.await(second.job, "TABLE others", "SELECT id, b FROM items")
	first.awaitEqual(query)
}

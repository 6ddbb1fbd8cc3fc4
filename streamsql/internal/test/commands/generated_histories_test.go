package commands

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
)

const (
	historySchema = `CREATE TABLE customers (id int PRIMARY KEY, region text NOT NULL); ALTER TABLE customers REPLICA IDENTITY FULL;
		CREATE TABLE orders (id int PRIMARY KEY, customer int, cents int, placed timestamptz) PARTITION BY RANGE (id);
		CREATE TABLE orders_0 PARTITION OF orders FOR VALUES FROM (0) TO (20);
		CREATE TABLE orders_1 PARTITION OF orders FOR VALUES FROM (20) TO (40);
		CREATE PUBLICATION APP_shop FOR TABLE customers, orders WITH (publish_via_partition_root = true);`
	historyTables = `SET application_name = 'APP';
		CREATE TABLE customers (id int PRIMARY KEY, region text) WITH (topic = 'APP-customers', database = 'shop', table = 'customers');
		CREATE TABLE orders (id int PRIMARY KEY, customer int, cents bigint, placed timestamptz)
			WITH (topic = 'APP-orders', database = 'shop', table = 'orders');`
)

// historyViews holds the versions of each view. An empty one is not in the file. Edits keep the columns of a view's table.
var historyViews = []struct {
	name     string
	versions []string
}{
	{"spending", []string{
		`SELECT customer, sum(cents) AS total FROM orders GROUP BY customer`,
		`SELECT customer, sum(cents) * 100 AS total FROM orders GROUP BY customer`,
		`SELECT customer, sum(cents) AS total FROM orders WHERE cents > 300 GROUP BY customer`,
	}},
	{"regions", []string{
		`SELECT region, count(*) AS n FROM orders o JOIN customers c ON c.id = o.customer GROUP BY region`,
		`SELECT region, count(o.id) AS n FROM customers c LEFT JOIN orders o ON c.id = o.customer GROUP BY region`,
	}},
	{"days", []string{
		``,
		`SELECT date(placed AT TIME ZONE 'UTC') AS day, max(cents) AS most FROM orders GROUP BY 1`,
		`SELECT date(placed AT TIME ZONE 'UTC') AS day, min(cents) AS most FROM orders GROUP BY 1`,
	}},
}

// A history is a database and a SQL file that change while the job runs and crashes.
type history struct {
	*deployedFile
	rng      *rand.Rand
	app      string
	versions []int
	calls    string
	names    int // of the columns and indexes that were added
}

// TestViewsEqualPostgreSQLInGeneratedHistories uses the PostgreSQL that is first on the PATH.
func TestViewsEqualPostgreSQLInGeneratedHistories(t *testing.T) {
	first := tier.Seed(t)
	for i := range uint64(tier.Cases(2)) {
		t.Run(fmt.Sprint(first+i), func(t *testing.T) {
			h := &history{rng: rand.New(rand.NewPCG(first+i, 0)), app: fmt.Sprint("history", first+i), versions: make([]int, len(historyViews))}
			h.deployedFile = newDeployedFile(t, strings.ReplaceAll(historySchema, "APP", h.app), h.file())
			h.write()
			h.restart()
			h.check()
			for range 3 {
				for range 4 {
					[]func(){h.write, h.write, h.migrate, h.migrate, h.crash}[h.rng.IntN(5)]()
				}
				if h.rng.IntN(3) == 0 {
					h.edit()
				}
				h.check()
			}
		})
	}
}

func (h *history) file() string {
	text := historyTables
	for i, view := range historyViews {
		if query := view.versions[h.versions[i]]; query != "" {
			text += fmt.Sprintf("\nCREATE MATERIALIZED VIEW %s WITH (database = 'shop', table = '%[1]s') AS %s;", view.name, query)
		}
	}
	return strings.ReplaceAll(text, "APP", h.app) + h.calls
}

func (h *history) step(sql string) {
	h.t.Log(sql)
	h.exec(sql)
}

// orderRows returns a query for about a third of the orders from one ID up to another.
func (h *history) orderRows(from, to int) string {
	return fmt.Sprintf(`SELECT n, n * %d %% 7, n * %d %% 1000, timestamptz '2026-03-01 00:00Z' + n * INTERVAL '5 hours'
		FROM generate_series(%d, %d, 3) n`, h.rng.IntN(100), h.rng.IntN(1000), from+h.rng.IntN(3), to-1)
}

const intoOrders = "INSERT INTO orders (id, customer, cents, placed) "

func (h *history) write() {
	h.step(fmt.Sprintf(`INSERT INTO customers (id, region) SELECT n, chr(97 + n * %d %% 3) FROM generate_series(%d, 6, 2) n
			ON CONFLICT (id) DO UPDATE SET region = excluded.region;
		DELETE FROM customers WHERE id = %d; DELETE FROM orders WHERE id %% 9 = %d;
		%s ON CONFLICT (id) DO UPDATE SET customer = excluded.customer, cents = excluded.cents`,
		h.rng.IntN(9), h.rng.IntN(2), h.rng.IntN(14), h.rng.IntN(9), intoOrders+h.orderRows(0, 40)))
}

// migrate leaves both partitions in place, so that any later write succeeds.
func (h *history) migrate() {
	h.names++
	part := h.rng.IntN(2)
	partition, bounds := fmt.Sprint("orders_", part), fmt.Sprintf(" FOR VALUES FROM (%d) TO (%d)", 20*part, 20*part+20)
	name, rows := fmt.Sprint("added", h.names), h.orderRows(20*part, 20*part+20)
	migrations := []string{
		"DROP TABLE " + partition + "; CREATE TABLE " + partition + " PARTITION OF orders" + bounds,
		"ALTER TABLE orders DETACH PARTITION " + partition + "; DELETE FROM " + partition + "; INSERT INTO " + partition +
			" (id, customer, cents, placed) " + rows + "; ALTER TABLE orders ATTACH PARTITION " + partition + bounds,
		"TRUNCATE " + partition,
		"TRUNCATE orders; " + intoOrders + rows,
		"TRUNCATE customers",
		"ALTER TABLE orders ALTER cents TYPE bigint",
		"ALTER TABLE orders ALTER cents TYPE bigint USING cents + 1",
		"ALTER TABLE orders ADD " + name + " int DEFAULT 1",
		"ALTER TABLE customers ADD " + name + " float8 DEFAULT random()",
		"ALTER TABLE customers ADD " + name + " text; UPDATE customers SET " + name + " = 'x'; ALTER TABLE customers DROP " + name,
		"CREATE INDEX " + name + " ON orders (customer)",
		"VACUUM FULL orders",
	}
	h.step(migrations[h.rng.IntN(len(migrations))])
}

// crash leaves the job stopped for a write or a migration.
func (h *history) crash() {
	h.t.Log("crash")
	require.Error(h.t, h.job.Stop(h.t, syscall.SIGKILL))
	h.job = nil
	[]func(){h.write, h.migrate}[h.rng.IntN(2)]()
	h.restart()
}

// edit gives a view its next version. Each of these edits must be refused until the file has the printed calls.
func (h *history) edit() {
	h.awaitReadiness(h.job, "^ready")
	i := h.rng.IntN(len(historyViews))
	versions := historyViews[i].versions
	if h.versions[i] = (h.versions[i] + 1) % len(versions); versions[h.versions[i]] == "" {
		h.versions[i]++
	}
	h.text = h.file()
	h.calls += strings.Join(printedCall.FindAllString(h.run(1, "plan", h.path()), -1), "")
	h.text = h.file()
	h.t.Log(h.text)
	h.deploy()
}

func (h *history) check() {
	h.awaitReadiness(h.job, "^ready")
	for i, view := range historyViews {
		if query := view.versions[h.versions[i]]; query != "" {
			h.await(h.job, "TABLE "+view.name, query)
		}
	}
	h.awaitReadiness(h.job, "^ready")
}

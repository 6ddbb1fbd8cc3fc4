package commands

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

const (
	// The publication is missing, because the job prints it. Rows with an ID above 100 are marks; see history.mark.
	historySchema = `CREATE TABLE customers (id int PRIMARY KEY, region text NOT NULL, tier int);
		CREATE TABLE orders (id int PRIMARY KEY, customer int, cents int, placed timestamptz) PARTITION BY RANGE (id);
		CREATE TABLE orders_0 PARTITION OF orders FOR VALUES FROM (0) TO (20);
		CREATE TABLE orders_1 PARTITION OF orders FOR VALUES FROM (20) TO (40);
		CREATE TABLE orders_marks PARTITION OF orders FOR VALUES FROM (100) TO (MAXVALUE);`
	historyTables = `SET application_name = 'APP';
		CREATE TABLE customers (id bigint PRIMARY KEY, region text%s) WITH (topic = 'APP-customers', database = 'shop', table = 'customers');
		CREATE TABLE orders (id int PRIMARY KEY, customer int, cents bigint, placed timestamptz)
			WITH (topic = 'APP-orders', database = 'shop', table = 'orders');`
)

// A historyView writes the table of its name. An empty version is not in the file. All versions have the same columns and key.
type historyView struct {
	name     string
	versions []string
	hasTopic bool // as well
}

var historyViews = []historyView{
	{name: "spending", hasTopic: true, versions: []string{
		`SELECT customer, sum(cents) AS total FROM orders GROUP BY customer`,
		`SELECT customer, sum(cents) * 100 AS total FROM orders GROUP BY customer`,
		`SELECT customer, sum(cents) AS total FROM orders WHERE cents > 300 GROUP BY customer`,
	}},
	{name: "regions", versions: []string{
		`SELECT region, count(*) AS n FROM orders o JOIN customers c ON c.id = o.customer GROUP BY region`,
		`SELECT region, count(o.id) AS n FROM customers c LEFT JOIN orders o ON c.id = o.customer GROUP BY region`,
		`SELECT region, count(DISTINCT o.customer) AS n FROM orders o LEFT JOIN customers c ON c.id = o.customer GROUP BY region`,
	}},
	{name: "days", versions: []string{
		``,
		`SELECT date(placed AT TIME ZONE 'UTC') AS day, max(cents) AS most FROM orders GROUP BY 1`,
		`SELECT date(placed AT TIME ZONE 'Europe/Berlin') AS day, min(cents) AS most FROM orders GROUP BY 1`,
	}},
	{name: "large", versions: []string{
		`SELECT id, cents FROM orders WHERE cents > 500`,
		`SELECT id, cents + 1 AS cents FROM orders WHERE cents > 200`,
	}},
	{name: "tiers", versions: []string{
		``,
		`SELECT tier, count(*) AS n FROM customers GROUP BY tier`, // needs a column that the first file does not declare
	}},
}

// A history is a database and a SQL file that change while the job runs and crashes.
type history struct {
	*deployedFile
	rng      *rand.Rand
	app      string
	versions []int  // of historyViews
	calls    string // that the job has printed
	serial   int    // for new names and marks
	remedies int    // that were applied
	answered string // the text of /readyz whose remedy was applied since the last step

	isEmptied bool // by emptySink, since the last check
}

// TestViewsEqualPostgreSQLInGeneratedHistories uses the PostgreSQL that is first on the PATH, and real Kafka for every tenth case.
// The cases mostly wait for the capture's next check of the catalog, so long runs gain from -parallel.
func TestViewsEqualPostgreSQLInGeneratedHistories(t *testing.T) {
	t.Parallel()
	first := tier.Seed(t)
	for i := range uint64(tier.Cases(3)) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			h := &history{deployedFile: newDeployedFile(t, historySchema, ""), rng: rand.New(rand.NewPCG(first, i)), app: fmt.Sprint("history", i)}
			if i%10 != 0 {
				h.brokers = kafkatest.Fake(t).ListenAddrs()
			}
			for _, view := range historyViews {
				if h.versions = append(h.versions, h.rng.IntN(len(view.versions))); view.hasTopic {
					kafkatest.CreateTopic(t, h.brokers, h.app+"-"+view.name, 2, map[string]string{"cleanup.policy": "compact"})
				}
			}
			h.write()
			h.launchJob()
			h.awaitRemedies()
			steps := []func(){h.write, h.write, h.migrate, h.migrate, h.migrate, h.disturb, h.crash, h.crash, h.awaitRepairStart}
			for range 2 {
				edited := h.rng.IntN(10)
				for n := range 5 {
					if steps[h.rng.IntN(len(steps))](); n == edited {
						h.edit()
					}
				}
				h.check()
			}
		})
	}
}

// views returns the views of the file, and their queries.
func (h *history) views() iter.Seq2[historyView, string] {
	return func(yield func(historyView, string) bool) {
		for i, view := range historyViews {
			if query := view.versions[h.versions[i]]; query != "" && !yield(view, query) {
				return
			}
		}
	}
}

func (h *history) file() string {
	var views, tier string
	for view, query := range h.views() {
		options := fmt.Sprintf("database = 'shop', table = '%s'", view.name)
		if view.hasTopic {
			options += fmt.Sprintf(", topic = 'APP-%s'", view.name)
		}
		if strings.Contains(query, "tier") {
			tier = ", tier int"
		}
		views += fmt.Sprintf("\nCREATE MATERIALIZED VIEW %s WITH (%s) AS %s;", view.name, options, query)
	}
	h.text = strings.ReplaceAll(fmt.Sprintf(historyTables, tier)+views, "APP", h.app) + h.calls
	return h.path()
}

func (h *history) launchJob() {
	h.job, h.answered = h.start(h.file(), "--log-level", "debug"), ""
}

func (h *history) step(sql string) {
	h.t.Helper()
	h.t.Log(sql)
	h.exec(sql)
	h.answered = ""
}

func (h *history) oneOf(statements ...string) {
	h.t.Helper()
	h.serial++
	h.step(strings.ReplaceAll(statements[h.rng.IntN(len(statements))], "NEW", fmt.Sprint("new", h.serial)))
}

// orderRows returns the rest of an INSERT of about a third of the orders from one ID up to another.
func (h *history) orderRows(from, to int) string {
	return fmt.Sprintf(` (id, customer, cents, placed) SELECT n, nullif(n * %d %% 8, 7), n * %d %% 1000,
		timestamptz '2026-03-01 00:00Z' + n * INTERVAL '5 hours' FROM generate_series(%d, %d, 3) n`,
		h.rng.IntN(100), h.rng.IntN(1000), from+h.rng.IntN(3), to-1)
}

func (h *history) write() {
	h.step(fmt.Sprintf(`INSERT INTO customers (id, region, tier) SELECT n, chr(97 + n * %d %% 3), n %% 2 FROM generate_series(%d, 6, 2) n
			ON CONFLICT (id) DO UPDATE SET region = excluded.region;
		DELETE FROM customers WHERE id = %d; DELETE FROM orders WHERE id %% 9 = %d;
		UPDATE orders SET id = 39 - id WHERE id = %d AND NOT EXISTS (SELECT FROM orders o WHERE o.id = 39 - orders.id);
		INSERT INTO orders %s ON CONFLICT (id) DO UPDATE SET customer = excluded.customer, cents = excluded.cents`,
		h.rng.IntN(9), h.rng.IntN(2), h.rng.IntN(14), h.rng.IntN(9), h.rng.IntN(40), h.orderRows(0, 40)))
}

// migrate leaves the declared columns and the partitions in place, so that any later write succeeds.
func (h *history) migrate() {
	part := h.rng.IntN(2)
	partition, bounds := fmt.Sprint("orders_", part), fmt.Sprintf(" FOR VALUES FROM (%d) TO (%d)", 20*part, 20*part+20)
	rows := h.orderRows(20*part, 20*part+20)
	h.oneOf(
		"DROP TABLE "+partition+"; CREATE TABLE "+partition+" PARTITION OF orders"+bounds,
		"ALTER TABLE orders DETACH PARTITION "+partition+"; DELETE FROM "+partition+"; INSERT INTO "+partition+rows+
			"; ALTER TABLE orders ATTACH PARTITION "+partition+bounds,
		"CREATE TABLE NEW (LIKE orders); INSERT INTO NEW"+rows+"; ALTER TABLE orders DETACH PARTITION "+partition+"; ALTER TABLE "+partition+
			" RENAME TO NEW_old; ALTER TABLE NEW RENAME TO "+partition+"; ALTER TABLE orders ATTACH PARTITION "+partition+bounds,
		"TRUNCATE "+partition,
		"TRUNCATE orders; INSERT INTO orders"+rows,
		"TRUNCATE customers",
		"ALTER TABLE orders ALTER cents TYPE bigint",
		"ALTER TABLE orders ALTER cents TYPE bigint USING cents + 1",
		"ALTER TABLE customers ALTER id TYPE bigint",
		"ALTER TABLE customers ALTER region TYPE varchar(20)",
		"ALTER TABLE orders ADD NEW int DEFAULT 1",
		"ALTER TABLE customers ADD NEW float8 DEFAULT random()",
		"ALTER TABLE customers ADD NEW text; UPDATE customers SET NEW = 'x'; ALTER TABLE customers DROP NEW",
		"ALTER TABLE orders ADD NEW bigint; UPDATE orders SET NEW = cents + 2; ALTER TABLE orders DROP cents; "+
			"ALTER TABLE orders RENAME NEW TO cents",
		"ALTER TABLE customers DROP tier, ADD tier int DEFAULT 3",
		"CREATE INDEX CONCURRENTLY NEW ON customers (region)",
		"REINDEX TABLE CONCURRENTLY customers",
		"VACUUM FULL orders",
		"ANALYZE",
	)
}

// disturb makes a change after which the job needs a remedy.
func (h *history) disturb() {
	if h.rng.IntN(6) == 0 {
		h.emptySink()
		return
	}
	publication := h.app + "_shop"
	h.oneOf(
		"CREATE TABLE NEW (LIKE customers INCLUDING ALL); INSERT INTO NEW SELECT * FROM customers WHERE id % 3 <> 0; "+
			"DROP TABLE customers CASCADE; ALTER TABLE NEW RENAME TO customers",
		"CREATE TABLE NEW (LIKE customers INCLUDING ALL); INSERT INTO NEW SELECT * FROM customers WHERE id % 3 <> 1; "+
			"ALTER TABLE customers RENAME TO NEW_old; ALTER TABLE NEW RENAME TO customers",
		"CREATE TABLE NEW () INHERITS (customers); ALTER TABLE NEW REPLICA IDENTITY FULL; INSERT INTO NEW (id, region) VALUES (50, 'a')",
		"ALTER PUBLICATION "+publication+" SET TABLE customers",
		"ALTER PUBLICATION "+publication+" SET (publish = 'insert, update')",
	)
}

// emptySink truncates the table of the view regions, as only another program would.
func (h *history) emptySink() {
	h.step("DO $$ BEGIN TRUNCATE regions; EXCEPTION WHEN undefined_table THEN END $$")
	h.isEmptied = true
}

// crash kills the database, or kills the job and leaves it stopped for a write or a migration.
func (h *history) crash() {
	if h.rng.IntN(4) == 0 {
		h.t.Log("the database crashes")
		require.NoError(h.t, h.Kill9())
		require.NoError(h.t, h.Restart())
		return
	}
	if h.rng.IntN(3) == 0 {
		h.awaitRepairStart()
	}
	h.t.Log("the job crashes")
	h.kill()
	[]func(){h.write, h.migrate}[h.rng.IntN(2)]()
	h.launchJob()
}

// kill ends the supervisor and its instance, without letting either react to the end of the other.
func (h *history) kill() {
	h.job.AwaitOutput(h.t, &h.job.Err, instancePID.String())
	_ = h.job.Cmd.Process.Signal(syscall.SIGSTOP) // a refused job has exited
	started := instancePID.FindAllStringSubmatch(h.job.Err.String(), -1)
	if pid, _ := strconv.Atoi(started[len(started)-1][1]); h.job.Alive() {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
	_ = h.job.Cmd.Process.Kill()
	_ = h.job.Wait(h.t)
}

// awaitRepairStart lets the next step fall into the copy or repair that the last migration has caused.
func (h *history) awaitRepairStart() {
	h.migrate()
	h.awaitWithRemedies(h.catalogCheck())
}

// edit gives a view its next version.
func (h *history) edit() {
	h.awaitRemedies()
	i := h.rng.IntN(len(historyViews))
	view := historyViews[i]
	h.versions[i] = (h.versions[i] + 1) % len(view.versions)
	h.t.Logf("view %s becomes: %s", view.name, view.versions[h.versions[i]])
	if h.release(); view.versions[h.versions[i]] == "" {
		h.step("DROP TABLE IF EXISTS " + view.name)
	}
}

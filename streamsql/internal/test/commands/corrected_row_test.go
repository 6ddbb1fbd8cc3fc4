package commands

import (
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// The change that fails is in the repartition topic of a join, so no deployment can drain the job.
func TestPrintedWayOutOfARowThatTheDatabaseHasCorrected(t *testing.T) {
	db := newDatabase(t, `CREATE TABLE sales (id int PRIMARY KEY, shop int, amount int, qty int);
		CREATE TABLE shops (id int PRIMARY KEY, city int); INSERT INTO shops VALUES (0, 10), (1, 11);
		INSERT INTO sales SELECT n, n % 2, 60, n FROM generate_series(1, 4) n; CREATE PUBLICATION units_shop FOR TABLE sales, shops`)
	const query = "SELECT city, sum(amount / qty) FROM sales JOIN shops ON shop = shops.id GROUP BY city"
	const deployed = `SET application_name = 'units';
		CREATE TABLE sales (id int PRIMARY KEY, shop int, amount int, qty int) WITH (topic = 'u.sales', database = 'shop', table = 'sales');
		CREATE TABLE shops (id int PRIMARY KEY, city int) WITH (topic = 'u.shops', database = 'shop', table = 'shops');
		CREATE MATERIALIZED VIEW units WITH (database = 'shop', table = 'units') AS ` + query + ";"
	guard := strings.NewReplacer("/ qty", "/ nullif(qty, 0)").Replace
	file := func(text string) string { return write(t, "units.sql", text) }

	job := db.start(file(deployed))
	db.await(job, "TABLE units", query)
	db.exec("UPDATE sales SET qty = 0 WHERE id = 1; UPDATE sales SET qty = 6 WHERE id = 1")
	option := job.AwaitOutput(t, &job.Err, `view units: division by zero;.* (on_error = 'skip'), and start the job before you change`)
	_ = job.Stop(t, syscall.SIGTERM) // its status depends on whether the supervisor is between two attempts

	release := guard(deployed) + printedCall.FindString(db.run(1, "plan", file(guard(deployed))))
	refusal := db.run(78, "deploy", file(release), t.TempDir())
	require.Regexp(t, `start the deployed file.* give the view that fails the option `+regexp.QuoteMeta(option), refusal)

	job = db.start(file(strings.Replace(deployed, "table = 'units'", "table = 'units', "+option, 1)))
	db.await(job, "TABLE units", query)
	db.exec("UPDATE sales SET qty = 0 WHERE id = 2") // the backfill must include a row that the deployed view has skipped
	db.await(job, "TABLE units", strings.Replace(query, "GROUP", "WHERE qty > 0 GROUP", 1))
	db.run(0, "deploy", file(release), t.TempDir())
	require.NoError(t, job.Stop(t, syscall.SIGTERM))

	job = db.start(file(release))
	db.exec("UPDATE sales SET qty = 2 - qty WHERE id = 2; UPDATE sales SET qty = 0 WHERE id = 3")
	db.await(job, "TABLE units", guard(query))
}

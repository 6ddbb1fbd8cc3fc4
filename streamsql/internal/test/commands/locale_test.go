package commands

import (
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// The job is deployed while the database computes as it does, which stands for a version of Weir that only warned.
func TestDeployedJobStatesItsZoneAndCollationAndKeepsItsState(t *testing.T) {
	db := newDatabase(t, `ALTER DATABASE postgres SET timezone = 'UTC';
		CREATE TABLE orders (id int PRIMARY KEY, city text COLLATE "C", placed timestamptz);
		INSERT INTO orders VALUES (1, 'MÜNCHEN', '2026-03-01 00:30+01'), (2, 'München', '2026-03-01 00:30+01');
		ALTER TABLE orders REPLICA IDENTITY FULL; CREATE PUBLICATION locale_shop FOR TABLE orders`)
	const query = "SELECT date(placed) AS day, lower(city) AS town, count(*) FROM orders GROUP BY 1, 2"
	text := `SET application_name = 'locale';
		CREATE TABLE orders (id int PRIMARY KEY, city text, placed timestamptz)
		WITH (topic = 'locale-orders', database = 'shop', table = 'orders');
		CREATE MATERIALIZED VIEW v WITH (database = 'shop', table = 'v') AS ` + query + ";"
	job := db.start(write(t, "locale.sql", text))
	db.await(job, "TABLE v", query)
	require.NoError(t, job.Stop(t, syscall.SIGTERM))

	db.exec(`ALTER DATABASE postgres SET timezone = 'Europe/Berlin'; ALTER TABLE orders ALTER city TYPE text COLLATE "default"`)
	require.Equal(t, "(2026-03-01,münchen,2)", db.exec("SET datestyle = ISO; SELECT r FROM ("+query+") r"))
	refusal := db.refusal(write(t, "locale.sql", text))
	collated := strings.NewReplacer("(city)", "(city "+regexp.MustCompile(`COLLATE "\w+"`).FindString(refusal)+")")
	text = regexp.MustCompile(`SET TIME ZONE '\w+';`).FindString(refusal) + collated.Replace(text)
	require.Contains(t, db.run(0, "plan", write(t, "locale.sql", text)), "Verdict: rolling")
	job = db.start(write(t, "locale.sql", text))
	db.exec("INSERT INTO orders VALUES (3, 'München', '2026-03-01 00:10+01'); DELETE FROM orders WHERE id = 1")
	db.await(job, "TABLE v", strings.Replace(collated.Replace(query), "(placed)", "(placed AT TIME ZONE 'UTC')", 1))
	require.NoError(t, job.Stop(t, syscall.SIGTERM))

	text = strings.NewReplacer("SET TIME ZONE 'UTC';", "", "(placed)", "(placed AT TIME ZONE 'Europe/Berlin')").Replace(text)
	text += printedCall.FindString(db.run(1, "plan", write(t, "locale.sql", text)))
	job = db.start(write(t, "locale.sql", text), "--deploy", t.TempDir())
	db.await(job, "TABLE v", collated.Replace(query))
}

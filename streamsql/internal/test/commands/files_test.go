package commands

import (
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/examples/flights"
)

func requireLines(t *testing.T, file string, want ...string) {
	t.Helper()
	got := strings.Split(strings.TrimSpace(read(t, file)), "\n")
	require.Equal(t, slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(got)))
}

func TestFlightsExampleMatchesTheBundledData(t *testing.T) {
	root, err := filepath.Abs(repository)
	require.NoError(t, err)
	dir := t.TempDir()
	run(t, 0, "dev", root+"/streamsql/examples/flights.sql", "--once",
		"--load", "flights="+root+"/examples/flights/data/flights-2013-01.csv.gz",
		"--save", "delays="+dir+"/delays.jsonl?latest", "--save", "departures-per-hour="+dir+"/hours.csv",
		"--save", "aircraft-sessions="+dir+"/sessions.csv")

	all, err := flights.Open("month")
	require.NoError(t, err)
	slices.SortFunc(all, func(a, b flights.Flight) int { return a.Scheduled.Compare(b.Scheduled) })
	hours, sessions, delays := map[string]int{}, map[string]int{}, map[string][]int{}
	first, last := map[string]time.Time{}, map[string]time.Time{}
	for _, f := range all {
		hour := f.Scheduled.Truncate(time.Hour)
		if hour.Sub(last[f.Aircraft]) > 12*time.Hour {
			first[f.Aircraft] = hour
		}
		last[f.Aircraft] = hour
		hours[f.Origin+","+hour.Format(time.RFC3339)]++
		sessions[f.Aircraft+","+first[f.Aircraft].Format(time.RFC3339)]++
		delays[f.Number[:2]] = append(delays[f.Number[:2]], f.Delay)
	}
	requireLines(t, dir+"/hours.csv", append(countLines(hours), "origin,window_start,flights")...)
	requireLines(t, dir+"/sessions.csv", append(countLines(sessions), "tailnum,window_start,flights")...)
	var want []string
	for carrier, minutes := range delays {
		average := new(big.Rat)
		for _, n := range minutes {
			average.Add(average, big.NewRat(int64(n), int64(len(minutes))))
		}
		want = append(want, fmt.Sprintf(`{"carrier":%q,"flights":%d,"average":%s,"worst":%d}`,
			carrier, len(minutes), average.FloatString(1), slices.Max(minutes)))
	}
	requireLines(t, dir+"/delays.jsonl", want...)
}

func countLines(counts map[string]int) (lines []string) {
	for key, n := range counts {
		lines = append(lines, fmt.Sprint(key, ",", n))
	}
	return lines
}

const pricing = `SET application_name = 'pricing';
CREATE TABLE prices (item text, day date, size numeric, price numeric, PRIMARY KEY (item, day, size)) WITH (topic = 'prices');
CREATE TABLE sales (item text, day date, size numeric, "Unit count" int) WITH (topic = 'sales');
CREATE MATERIALIZED VIEW priced WITH (topic = 'priced') AS
  SELECT s.item, "Unit count" * price AS total
  FROM sales s JOIN prices FOR SYSTEM_TIME AS OF proctime() p ON s.item = p.item AND s.day = p.day AND s.size = p.size;
CREATE MATERIALIZED VIEW refunds WITH (topic = 'refunds') AS SELECT item, day FROM sales WHERE "Unit count" < 0;
`

func TestPackageRunsWithoutItsSourceAndLoadsKeysThatLookupsFind(t *testing.T) {
	source, dir := write(t, "pricing.sql", pricing), t.TempDir()
	job := dir + "/pricing.job"
	require.Contains(t, run(t, 0, "build", source, "-o", job), "app pricing")
	described := run(t, 0, "describe", source)
	require.Contains(t, described, "item, day, size, price; key item, day, size")
	require.NoError(t, os.Remove(source))
	require.Equal(t, described, run(t, 0, "describe", job))

	run(t, 0, "dev", job, "--once", "--save", "priced="+dir+"/priced.csv", "--save", "refunds="+dir+"/refunds.csv",
		"--load", "prices="+write(t, "prices.csv", "ITEM,Day,size,price\nt&a,2026-03-01,0.50,1.00\nt&a,2026-03-01,0.5,1.10\n"),
		"--load", "sales="+write(t, "sales.csv", "item,day,size,unit count\nt&a,2026-03-01,0.5,3\nt&a,2026-03-01,0.5,NA\n,2026-03-01,0.5,1\n"))
	requireLines(t, dir+"/priced.csv", "item,total", "t&a,3.30", "t&a,")
	requireLines(t, dir+"/refunds.csv", "item,day")
}

func TestMistakesAreReportedInTermsOfSQL(t *testing.T) {
	wrong := write(t, "wrong.sql", strings.Replace(pricing, "SELECT s.item", "SELECT s.iten", 1))
	for _, command := range []string{"dev", "build", "describe"} {
		require.Regexp(t, "^"+regexp.QuoteMeta(wrong)+":5:10: .*iten.*\n$", run(t, 1, command, wrong))
		require.Contains(t, run(t, 1, command, "missing.sql"), "cannot read the SQL job")
	}
	stopped := run(t, 1, "dev", write(t, "pricing.sql", pricing), "--once", "--load", "sales="+write(t, "sales.jsonl", `{"day":true}`))
	require.Contains(t, stopped, "on_error = 'skip' or dead_letters")
	other := map[string]string{"linux": "darwin", "darwin": "linux"}[runtime.GOOS]
	require.Contains(t, run(t, 1, "build", write(t, "pricing.sql", pricing), "--platform", other+"/arm64"),
		"weir-sql-"+other+"-arm64 is neither next to streamrun nor on PATH")
}

package commands

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

const viewsOfEachKind = `SET application_name = 'console-views';
CREATE TABLE prices (item text, price int, PRIMARY KEY (item)) WITH (topic = 'prices');
CREATE TABLE sales (item text, n bigint, at timestamptz, WATERMARK FOR at AS at - INTERVAL '1 second') WITH (topic = 'sales');
CREATE VIEW sold AS SELECT * FROM sales WHERE n > 0;
CREATE MATERIALIZED VIEW refunds WITH (topic = 'refund-rows') AS SELECT item, n, NULL::text AS reason FROM sales WHERE n < 0;
CREATE MATERIALIZED VIEW priced WITH (topic = 'priced-rows') AS
  SELECT s.item, n * price AS total FROM sold s JOIN prices FOR SYSTEM_TIME AS OF proctime() p ON s.item = p.item;
CREATE MATERIALIZED VIEW hourly WITH (topic = 'hourly-rows') AS
  SELECT item, window_start, count(*) AS sales FROM tumble(sold, at, INTERVAL '1 hour') GROUP BY item, window_start;
CREATE MATERIALIZED VIEW variety WITH (topic = 'variety-rows') AS
  SELECT item, window_start, count(DISTINCT n) AS sizes FROM tumble(sold, at, INTERVAL '30 minutes') GROUP BY item, window_start;
CREATE MATERIALIZED VIEW totals AS SELECT item, sum(n) AS sold FROM sold GROUP BY item;
`

func getJSON(address string, into any) error {
	response, err := http.Get(address)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	return json.NewDecoder(response.Body).Decode(into)
}

func TestConsoleShowsEveryViewWithItsColumns(t *testing.T) {
	p := start(t, "dev", write(t, "shop.sql", viewsOfEachKind), "--load", "prices="+write(t, "prices.csv", "item,price\ntea,10\n"),
		"--load", "sales="+write(t, "sales.csv", `item,n,at
tea,1,2026-03-01T10:00:00Z
tea,2,2026-03-01T10:10:00Z
tea,-9007199254740993,2026-03-01T10:20:00Z
tea,-9007199254740993,2026-03-01T10:20:00Z
jam,3,2026-03-01T12:00:00Z
`))
	console := p.AwaitOutput(t, &p.Out, `console +(http://\S+)\n`)
	type named struct{ Name string }
	var job struct {
		Stores  []named
		Diagram struct{ Nodes []named }
	}
	require.NoError(t, getJSON(console+"/api/job", &job))
	require.ElementsMatch(t, []named{{"sold"}, {"refunds"}, {"priced"}, {"hourly"}, {"variety"}, {"totals"}}, job.Stores)
	require.Subset(t, job.Diagram.Nodes, []named{{"refunds"}, {"priced"}, {"priced-lookup"}, {"hourly"}, {"variety"}, {"totals"}})
	require.NotContains(t, fmt.Sprint(job.Diagram.Nodes), "join-global")

	for query, want := range map[string][]string{
		"sold":           {"item n at"},
		"refunds":        {"item n reason", "tea -9007199254740993 ", "tea -9007199254740993 "},
		"priced":         {"item total", "tea 10", "tea 20"},
		"hourly":         {"item window_start sales", "jam 2026-03-01T12:00:00Z 1", "tea 2026-03-01T10:00:00Z 2"},
		"variety":        {"item window_start sizes", "jam 2026-03-01T12:00:00Z 1", "tea 2026-03-01T10:00:00Z 2"},
		"totals":         {"item sold", "jam 3", "tea 3"},
		"totals&key=tea": {"item sold", "tea 3"},
		`hourly&key=["jam","2026-03-01T12:00:00Z"]`: {"item window_start sales", "jam 2026-03-01T12:00:00Z 1"},
	} {
		p.Eventually(t, func() error {
			var result struct {
				Columns []string
				Rows    []struct {
					Key   string
					Cells []string
				}
				Error string
			}
			if err := getJSON(console+"/api/rows?store="+query, &result); err != nil {
				return err
			}
			got := []string{strings.Join(result.Columns, " ")}
			for _, r := range result.Rows {
				got = append(got, strings.Join(r.Cells, " "))
			}
			if slices.Sort(got[1:]); !slices.Equal(want, got) {
				return fmt.Errorf("%s: %+v", query, result)
			}
			return nil
		})
	}
	require.NoError(t, p.Stop(t, syscall.SIGINT))
}

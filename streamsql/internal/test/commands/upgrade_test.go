package commands

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
)

// Each archive in testdata has the data of an embedded broker and a state directory, as an earlier release has left them. Never change or
// delete one. To add a release, build its weir-sql as DIRECTORY/sql-COMMIT, add the commit to a test, and run that test with
// -parallel 1 -releases DIRECTORY.
var releases = flag.String("releases", "", "a `directory` with the programs that write missing fixtures")

// A storedShop is a shop on the broker of a fixture.
type storedShop struct {
	*shop
	dir string
}

func newStoredShop(t *testing.T, dir string) (*storedShop, *kfake.Cluster) {
	cluster := kafkatest.Fake(t, kfake.DataDir(filepath.Join(dir, "broker")))
	return &storedShop{&shop{
		t: t, brokers: cluster.ListenAddrs(), app: "shop", random: rand.New(rand.NewPCG(1, 0)),
		regions: map[int]int{}, visits: map[int]int{}, orders: map[int]order{}, written: map[string]int64{},
	}, dir}, cluster
}

// openShop starts the broker of a fixture. If the fixture is missing, it first runs sql with the release, while fill writes the input.
func openShop(t *testing.T, commit, name, sql string, fill func(*storedShop, *streamruntest.Process)) *storedShop {
	t.Parallel()
	archive, dir := "testdata/"+commit+"-"+name+".tar.gz", t.TempDir()
	if _, err := os.Stat(archive); os.IsNotExist(err) && *releases != "" {
		s, cluster := newStoredShop(t, t.TempDir())
		s.createCompacted("customers", "orders", "best", "traffic", "variety")
		kafkatest.CreateTopic(t, s.brokers, "shop-visits", 2, map[string]string{"retention.ms": "-1"})
		job := s.launch(filepath.Join(*releases, "sql-"+commit), s.file(sql))
		fill(s, job)
		require.NoError(t, job.Stop(t, syscall.SIGTERM))
		cluster.Close()
		require.NoError(t, streamruntest.Command("tar", "-C", s.dir, "-czf", archive, "broker", "state"))
	}
	require.NoError(t, streamruntest.Command("tar", "-C", dir, "-xzf", archive))
	s, _ := newStoredShop(t, dir)
	return s
}

func (s *storedShop) launch(program, file string) *streamruntest.Process {
	return streamruntest.Launch(s.t, exec.Command("env", "WEIR_SQL="+file, program, "-brokers", s.brokers[0], "-instance", "only",
		"-workers", "1", "-session-timeout", "6s", "-state-dir", filepath.Join(s.dir, "state")))
}

// keepEventual returns the file of an earlier release, whose default was eventual, with the setting that this version's start prints.
func (s *storedShop) keepEventual(sql string) string {
	current, err := streamruntest.BuildSQL()
	require.NoError(s.t, err)
	refused := s.launch(current, s.file(sql))
	require.Error(s.t, refused.Wait(s.t))
	require.Contains(s.t, refused.Err.String(), "CALL backfill(")
	return regexp.MustCompile(`SET consistency = '\w+';`).FindString(refused.Err.String()) + sql
}

// resume starts this version on a file that needs no deployment.
func (s *storedShop) resume(sql string) *streamruntest.Process {
	current, err := streamruntest.BuildSQL()
	require.NoError(s.t, err)
	file := s.file(sql)
	require.Contains(s.t, s.run(0, "plan", file), "Verdict: rolling")
	return s.launch(current, file)
}

func (s *storedShop) records(topic string) []*kgo.Record {
	return slices.Concat(kafkatest.ReadAll(s.t, s.brokers, s.app+"-"+topic, kgo.ReadCommitted())...)
}

// readInput learns the rows of shopSQL from the topics.
func (s *storedShop) readInput() {
	for _, r := range slices.Concat(s.records("customers"), s.records("orders"), s.records("visits")) {
		var row struct{ Region, Customer, Amount int }
		key, _ := strconv.Atoi(string(r.Key))
		isDeleted := json.Unmarshal(r.Value, &row) != nil
		switch r.Topic {
		case "shop-customers":
			if s.regions[key] = row.Region; isDeleted {
				delete(s.regions, key)
			}
		case "shop-orders":
			if s.orders[key] = (order{key, row.Customer, row.Amount}); isDeleted {
				delete(s.orders, key)
			}
		default:
			s.visits[key]++
		}
	}
}

func (s *storedShop) changeAndCheck(job *streamruntest.Process) {
	s.change(100)
	s.awaitViews(job)
	variety := map[int]int{}
	for customer := range s.visits {
		variety[customer%4]++
	}
	s.await(job, "variety", numberRows("part", variety))
}

const varietySQL = shopSQL + `CREATE MATERIALIZED VIEW variety WITH (topic = 'APP-variety') AS
  SELECT customer % 4 AS part, count(DISTINCT customer) AS n FROM visits GROUP BY customer % 4;`

// The release has stopped with changes in flight. Afterwards the job combines aggregates, which c6150998 does not.
func TestJobsOfEarlierReleasesContinue(t *testing.T) {
	fill := func(s *storedShop, job *streamruntest.Process) {
		s.changeAndCheck(job)
		s.change(100)
	}
	for _, fixture := range []string{"c6150998-eventual", "4587dafa-eventual", "610407de-eventual", "4587dafa-serial", "610407de-serial"} {
		commit, consistency, _ := strings.Cut(fixture, "-")
		sql := varietySQL
		if consistency == "serial" {
			sql = "SET consistency = 'serial';" + sql
		}
		for _, has := range []string{"with", "without"} {
			t.Run(fixture+" "+has+" its state directory", func(t *testing.T) {
				s := openShop(t, commit, consistency, sql, fill)
				if has == "without" {
					s.dir = t.TempDir()
				}
				s.readInput()
				file := sql
				if consistency == "eventual" {
					file = s.keepEventual(sql)
				}
				job := s.resume(file)
				s.changeAndCheck(job)
				require.NotContains(t, job.Err.String(), `level=WARN msg="local state`, "the state directory was not reused")
				if commit == "c6150998" {
					s.awaitPartialAggregates(job)
				}
			})
		}
	}
}

func (s *storedShop) awaitPartialAggregates(job *streamruntest.Process) {
	job.Eventually(s.t, func() error {
		s.changeAndCheck(job)
		if !slices.ContainsFunc(s.records("traffic-group-input-repartition"), func(r *kgo.Record) bool { return flow.IsPartial(r.Headers) }) {
			return errors.New("the job does not combine")
		}
		return nil
	})
}

const linesSQL = `SET application_name = 'APP';
CREATE TABLE customers (id int PRIMARY KEY, region int) WITH (topic = 'APP-customers');
CREATE TABLE orders (id int PRIMARY KEY, doc jsonb) WITH (topic = 'APP-orders');
CREATE MATERIALIZED VIEW traffic WITH (topic = 'APP-traffic') AS SELECT (doc->>'shop')::int AS shop, sum(region) AS n
  FROM orders, jsonb_array_elements(doc->'lines') line JOIN customers c ON c.id = (line->>'customer')::int GROUP BY 1;
`

// Each update retracts the rows that the step before has stored, and stops the job unless they are equal. Version 4587dafa stores the whole
// document with each row.
func TestExpansionsOfEarlierReleasesContinueAndAreReducedByABackfill(t *testing.T) {
	const lines = 50
	array := strings.Repeat(`{"customer":1},`, lines-1) + `{"customer":1}`
	update := func(s *storedShop, job *streamruntest.Process, shop int) {
		row := fmt.Appendf(nil, `{"id":1,"doc":{"shop":%d,"lines":[%s]}}`, shop, array)
		kafkatest.Produce(s.t, s.brokers, &kgo.Record{Topic: "shop-orders", Key: []byte("1"), Value: row})
		s.await(job, "traffic", numberRows("shop", map[int]int{shop: 2 * lines}))
	}
	fill := func(s *storedShop, job *streamruntest.Process) {
		kafkatest.Produce(s.t, s.brokers, &kgo.Record{Topic: "shop-customers", Key: []byte("1"), Value: []byte(`{"id":1,"region":2}`)})
		update(s, job, 1)
	}
	for _, commit := range []string{"4587dafa", "610407de"} {
		t.Run(commit, func(t *testing.T) {
			s := openShop(t, commit, "lines", linesSQL, fill)
			sql := s.keepEventual(linesSQL)
			job := s.resume(sql)
			update(s, job, 2)
			update(s, job, 3)

			file := s.file(sql + "CALL backfill('traffic', 1);")
			s.run(0, "deploy", file, t.TempDir())
			require.NoError(t, job.Stop(t, syscall.SIGTERM))
			update(s, s.start(file), 4)
			stored := s.records("traffic-join-changelog") // the backfill has replaced it
			require.NotEmpty(t, stored)
			for _, r := range stored {
				require.Less(t, len(r.Value), len(array))
			}
		})
	}
}

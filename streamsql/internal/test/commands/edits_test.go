package commands

import (
	"maps"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

func TestDescribeAndDevWarnOfAJoinWithoutAKey(t *testing.T) {
	file := write(t, "pairs.sql", `SET application_name = 'pairs'; CREATE TABLE t (n int) WITH (topic = 't');
CREATE MATERIALIZED VIEW pairs WITH (topic = 'pairs') AS SELECT a.n FROM t a, t b;`)
	const warning = "pairs.sql:2:79: this join of view pairs has no key"
	require.Contains(t, run(t, 0, "describe", file), warning)
	require.Contains(t, run(t, 0, "dev", file, "--once", "--load", "t="+write(t, "t.jsonl", `{"n":1}`)), warning)
}

func TestTableWarningsFollowTheLogLevel(t *testing.T) {
	s := newAvroShop(t)
	for level, want := range map[string]int{"warn": 1, "error": 0} {
		file := s.file(`SET application_name = 'APP-` + level + `';
CREATE TABLE t (amount int, other int) WITH (topic = 'APP-orders', format = 'avro');
CREATE MATERIALIZED VIEW v WITH (topic = 'APP-visits') AS SELECT * FROM t`)
		require.Equal(t, want, strings.Count(s.run(0, "run", file, "--once", "--log-level", level), "no field for a column"))
	}
}

func TestPrintedCallsReplaceAQueryAndItsColumns(t *testing.T) {
	s := newShop(t)
	s.change(200)
	job := s.start(s.file(shopSQL))
	s.awaitViews(job)

	tables, _, _ := strings.Cut(shopSQL, "CREATE MATERIALIZED")
	release := tables + `CREATE MATERIALIZED VIEW best WITH (topic = 'APP-best') AS SELECT region, count(*) AS m FROM customers GROUP BY 1;`
	calls := printedCall.FindAllString(s.run(1, "plan", s.file(release)), -1)
	require.ElementsMatch(t, calls,
		[]string{"CALL backfill('best', 1);", "CALL dropped('best');", "CALL dropped('orders');", "CALL dropped('traffic');"})
	job = s.deployWithRemedy(job, release)
	job.AwaitOutput(t, &job.Err, `msg="(task started)"`)

	release = strings.Replace(release, "AS m", "AS n", 1) + strings.Join(calls, "")
	refusal := s.run(1, "plan", s.file(release))
	require.Contains(t, refusal, "view best at shop.sql:5:26 has changed in its SELECT list")
	file := s.file(release + printedCall.FindString(refusal))
	require.NotRegexp(t, `\b(store|:) best-`, s.run(0, "deploy", file, t.TempDir()))
	s.run(0, "plan", file)
	require.NoError(t, job.Stop(t, syscall.SIGTERM))
	s.await(s.start(file), "best", s.regionRows())
}

func TestBackfillKeepsTheKeysOfASecondWriter(t *testing.T) {
	const view = `SET application_name = 'APP'; CREATE TABLE visits (customer int) WITH (topic = 'APP-visits');
CREATE MATERIALIZED VIEW traffic WITH (topic = 'APP-traffic') AS SELECT customer, count(*) AS n FROM visits `
	for _, guarantee := range []string{"exactly_once", "at_least_once"} { // without transactions, the view's table tells its keys
		t.Run(guarantee, func(t *testing.T) {
			s := newShop(t)
			s.change(100)
			job := s.start(s.file(view+"GROUP BY customer;"), "--guarantee", guarantee)
			s.await(job, "traffic", numberRows("customer", s.visits))
			kafkatest.Produce(t, s.brokers, &kgo.Record{Topic: s.app + "-traffic", Key: []byte("99"), Value: []byte(`{"customer":99,"n":1}`)})

			edited := s.file(view + "WHERE customer < 10 GROUP BY customer; CALL backfill('traffic', 1);")
			s.run(0, "deploy", edited, t.TempDir(), "--guarantee", guarantee)
			require.NoError(t, job.Stop(t, syscall.SIGTERM))
			job = s.start(edited, "--guarantee", guarantee)
			maps.DeleteFunc(s.visits, func(customer, _ int) bool { return customer >= 10 })
			s.visits[99] = 1
			s.await(job, "traffic", numberRows("customer", s.visits))
		})
	}
}

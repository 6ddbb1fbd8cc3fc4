package commands

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
)

func TestJoinAndTopStayExactAfterKillAndRescale(t *testing.T) {
	s := newShop(t)
	edited, file := s.file(eventual+shopSQL), s.file(eventual+shopSQL)
	s.change(500)
	job := s.start(edited)
	s.awaitViews(job)
	require.NoError(t, os.WriteFile(edited, []byte("a restart must not read this"), 0o600))
	pid, err := strconv.Atoi(job.AwaitOutput(t, &job.Err, `pid=(\d+)`))
	require.NoError(t, err)
	s.change(10_000)
	job.AwaitCommitted(t, s.brokers, s.app, s.app+"-visits", 501) // the joins downstream are now at work
	require.NoError(t, syscall.Kill(pid, syscall.SIGKILL))
	s.change(100)
	s.awaitViews(job)
	s.checkInspection(file)
	job.AwaitCommitted(t, s.brokers, s.app, s.app+"-orders", s.written["orders"])
	job.AwaitCommitted(t, s.brokers, s.app, s.app+"-customers", s.written["customers"])
	require.NoError(t, job.Stop(t, syscall.SIGTERM))

	backups := t.TempDir()
	s.run(0, "savepoint", "take", file, backups)
	saved, err := filepath.Glob(backups + "/*")
	require.NoError(t, err)
	require.Len(t, saved, 1)
	require.Contains(t, s.run(1, "restore", s.file(strings.Replace(eventual+shopSQL, "DESC", "ASC", 1)), saved[0]), "in its OVER clause")
	grown, err := kadm.NewClient(kafkatest.NewClient(t, s.brokers)).UpdatePartitions(t.Context(), 3, s.app+"-orders", s.app+"-customers")
	require.NoError(t, err)
	require.NoError(t, grown.Error())
	kafkatest.AwaitChangesApplied(t, s.brokers)
	wider := s.file(strings.Replace(eventual+shopSQL, "'APP-best'", "'APP-best', partitions = 5", 1))
	require.Contains(t, s.run(4, "plan", wider), "from 2 to 5 partitions")
	s.run(0, "restore", wider, saved[0], "--execute")
	job = s.start(wider)
	for range 3 {
		s.change(100)
		s.awaitViews(job)
	}
}

// checkInspection requires that the commands which look at a running job show its views and their lines.
func (s *shop) checkInspection(file string) {
	t := s.t
	require.Regexp(t, `best-join +shop.sql:\d +unbounded `, run(t, 0, "describe", file))
	require.Contains(t, s.run(0, "plan", file), "Verdict: rolling")
	require.Regexp(t, `best-join does not wait for the watermark. \(shop.sql:\d\)`, s.run(0, "why", file, "best-join"))
	require.Contains(t, s.run(0, "why", file, "traffic", "7"), "shop.sql:8")
	require.Contains(t, s.run(0, "get", file, "traffic", "7"), fmt.Sprintf(`{"customer":7,"n":%d}`, s.visits[7]))

	console := start(t, "console", file, "--brokers", s.brokers[0], "--addr", "127.0.0.1:0")
	response, err := http.Get(console.AwaitOutput(t, &console.Out, `(http://[\d.:]+)\S*\n`) + "/api/job")
	require.NoError(t, err)
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.Regexp(t, `"name":"traffic"[^{}]*"where":"shop.sql:8"`, string(page))
	require.NoError(t, console.Stop(t, syscall.SIGTERM))
}

var printedCall = regexp.MustCompile(`CALL (backfill|dropped)\('[\w.]+'(, \d+)?\);`)

// deployWithRemedy adds the calls that the refusal of a release prints, and puts it in the place of the running job.
func (s *shop) deployWithRemedy(job *streamruntest.Process, text string) *streamruntest.Process {
	refusal := s.run(1, "plan", s.file(text))
	require.NotRegexp(s.t, `top\.[A-Z]|Topology\.|#|\w-(group|join|top|keys|rows|serial)\b`, refusal)
	calls := printedCall.FindAllString(refusal, -1)
	file := s.file(text + strings.Join(calls, "\n"))
	s.run(0, "deploy", file, s.t.TempDir())
	require.NoError(s.t, job.Stop(s.t, syscall.SIGTERM))
	return s.start(file)
}

// addedViews read a table of a compacted topic, a view that ends in a processor, and an aggregate of a stream.
const addedViews = `
CREATE MATERIALIZED VIEW spent WITH (topic = 'APP-spent') AS SELECT customer, sum(amount) AS n FROM orders GROUP BY customer;
CREATE MATERIALIZED VIEW podium WITH (topic = 'APP-podium') AS SELECT region, sum(amount) AS n FROM best GROUP BY region;
CREATE MATERIALIZED VIEW loyalty WITH (topic = 'APP-loyalty') AS SELECT t.n AS visits, count(*) AS n FROM traffic t GROUP BY t.n;
`

func TestPrintedRemediesBackfillNewAndChangedViews(t *testing.T) {
	s := newShop(t)
	s.createCompacted("spent", "podium", "loyalty", "doubled")
	s.change(500)
	job := s.start(s.file(eventual + shopSQL))
	s.awaitViews(job)
	check := func(topic string, factor, firstCustomer int) {
		for range 2 { // the second round retracts backfilled rows
			spent, podium, loyalty := map[int]int{}, map[int]int{}, map[int]int{}
			for _, o := range s.orders {
				if o.customer >= firstCustomer {
					spent[o.customer] += factor * o.amount
				}
			}
			for region, orders := range s.best() {
				for _, o := range orders {
					podium[region] += o.amount
				}
			}
			for _, n := range s.visits {
				loyalty[n]++
			}
			s.awaitViews(job)
			s.await(job, topic, numberRows("customer", spent))
			s.await(job, "podium", numberRows("region", podium))
			s.await(job, "loyalty", numberRows("visits", loyalty))
			s.change(100)
		}
	}
	job = s.deployWithRemedy(job, eventual+shopSQL+addedViews)
	check("spent", 1, 0)

	double := strings.NewReplacer("customer, sum(amount)", "customer, sum(2 * amount)", "APP-spent", "APP-doubled")
	changed := eventual + shopSQL + double.Replace(addedViews)
	require.Regexp(t, `view spent at shop.sql:10:26 has changed in its`, s.run(1, "run", s.file(changed), "--state-dir", t.TempDir()))
	job = s.deployWithRemedy(job, changed)
	check("doubled", 2, 0)

	filter := strings.NewReplacer("sum(2 * amount) AS n FROM orders", "sum(3 * amount) AS n FROM orders WHERE customer >= 5")
	job = s.deployWithRemedy(job, filter.Replace(changed))
	check("doubled", 3, 5) // the same topic
}

// lookupSQL has no internal topics, and so no inventory. It reads customers without storing them in a task.
const lookupSQL = `SET application_name = 'APP';
CREATE TABLE customers (id int PRIMARY KEY, region int) WITH (topic = 'APP-customers');
CREATE TABLE visits (customer int) WITH (topic = 'APP-visits');
CREATE MATERIALIZED VIEW located AS SELECT region FROM visits JOIN customers FOR SYSTEM_TIME AS OF proctime() ON customer = id;
CREATE MATERIALIZED VIEW seen WITH (topic = 'APP-traffic') AS SELECT * FROM located;
`

const regionsView = `CREATE MATERIALIZED VIEW regions WITH (topic = 'APP-best') AS SELECT region, count(*) AS n FROM customers GROUP BY 1;`

func TestFirstStoreOfATableThatWasReadIsRefused(t *testing.T) {
	s := newShop(t)
	s.change(200)
	s.run(0, "run", s.file(lookupSQL), "--state-dir", t.TempDir(), "--once")

	refusal := s.run(1, "run", s.file(lookupSQL+regionsView), "--state-dir", t.TempDir(), "--once")
	require.Contains(t, refusal, "would lack the rows that the application has already read from topic "+s.app+"-customers")
	require.Contains(t, refusal, "give the application another name")

	s.await(s.start(s.file(strings.Replace(lookupSQL, "'APP'", "'APP-2'", 1)+regionsView)), "best", s.regionRows())
}

func TestFirstStoreOfATableThatWasReadIsBackfilled(t *testing.T) {
	s := newShop(t)
	s.change(200)
	s.run(0, "run", s.file(lookupSQL), "--state-dir", t.TempDir(), "--once")
	require.Contains(t, s.run(1, "plan", s.file(lookupSQL+regionsView)), "add CALL backfill('customers', 1);")

	job := s.start(s.file(lookupSQL))
	job.AwaitOutput(t, &job.Err, `msg="(task started)"`)
	job = s.deployWithRemedy(job, lookupSQL+regionsView)
	for range 2 { // the second round retracts backfilled rows
		s.await(job, "best", s.regionRows())
		s.change(100)
	}
}

func (s *shop) regionRows() map[string]string {
	sizes := map[int]int{}
	for _, region := range s.regions {
		sizes[region]++
	}
	return numberRows("region", sizes)
}

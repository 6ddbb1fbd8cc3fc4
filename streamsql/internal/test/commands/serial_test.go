package commands

import (
	"fmt"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

const serial, eventual = "SET consistency = 'serial';\n", "SET consistency = 'eventual';"

// ledgerViews book each order on two accounts, so their balances add up to 0. No order lacks the total of its customer.
const ledgerViews = `
CREATE VIEW balances AS SELECT account, sum(amount) AS balance FROM (
  SELECT customer AS account, amount FROM orders UNION ALL SELECT 100 + id % 7, -amount FROM orders) entries GROUP BY account;
CREATE MATERIALIZED VIEW total WITH (topic = 'APP-total') AS
  SELECT coalesce(sum(balance), 0) AS total, sum(abs(balance)) AS volume FROM balances;
CREATE MATERIALIZED VIEW unbooked WITH (topic = 'APP-unbooked') AS
  SELECT id FROM orders LEFT JOIN balances ON account = customer WHERE account IS NULL;
`

func (s *shop) totalRow() map[string]string {
	volume := 0
	for _, o := range s.orders {
		volume += 2 * o.amount
	}
	return map[string]string{"[]": fmt.Sprintf(`{"total":0,"volume":%d}`, volume)}
}

func (s *shop) published(topic string) []*kgo.Record {
	return slices.Concat(kafkatest.ReadAll(s.t, s.brokers, s.app+"-"+topic, kgo.ReadCommitted())...)
}

func TestSerialViewsPublishOnlyTrueRowsAcrossAKill(t *testing.T) {
	s := newShop(t)
	kafkatest.CreateTopic(t, s.brokers, s.app+"-total", 2, map[string]string{"message.timestamp.before.max.ms": "3600000"})
	kafkatest.CreateTopic(t, s.brokers, s.app+"-unbooked", 2, nil)
	job := s.start(s.file(serial + shopSQL + ledgerViews))
	s.await(job, "total", map[string]string{"[]": `{"total":0,"volume":null}`})
	pid, err := strconv.Atoi(job.AwaitOutput(t, &job.Err, `pid=(\d+)`))
	require.NoError(t, err)
	const rounds = 8
	for round := range rounds {
		before := s.written["orders"]
		if s.change(2000); round == rounds/2 {
			job.AwaitCommitted(t, s.brokers, s.app, s.app+"-orders", before+1)
			require.NoError(t, syscall.Kill(pid, syscall.SIGKILL))
		}
		s.await(job, "total", s.totalRow())
	}
	s.awaitViews(job)
	require.Greater(t, len(s.published("total")), rounds/2)
	for _, r := range s.published("total") {
		require.Contains(t, string(r.Value), `"total":0,`)
	}
	require.Empty(t, s.published("unbooked"))
}

func TestPrintedRemediesChangeTheConsistency(t *testing.T) {
	s := newShop(t)
	s.createCompacted("total", "unbooked", "visitors")
	const first = shopSQL + `CREATE MATERIALIZED VIEW visitors WITH (topic = 'APP-visitors') AS SELECT count(DISTINCT customer) FROM visits;`
	s.change(300)
	job := s.start(s.file(eventual + first))
	s.awaitViews(job)
	for i, release := range []string{first, serial + first + ledgerViews, eventual + first + ledgerViews} {
		job = s.deployWithRemedy(job, release)
		s.change(300)
		s.await(job, "visitors", map[string]string{"[]": fmt.Sprintf(`{"count":%d}`, len(s.visits))})
		if s.awaitViews(job); i > 0 {
			s.await(job, "total", s.totalRow())
			s.await(job, "unbooked", map[string]string{})
		}
	}
}

func TestBackfillAddsATotalOfASerialView(t *testing.T) {
	s := newShop(t)
	s.createCompacted("sum")
	s.change(100)
	job := s.start(s.file(serial + shopSQL))
	s.awaitViews(job)
	job = s.deployWithRemedy(job, serial+shopSQL+`CREATE MATERIALIZED VIEW sum WITH (topic = 'APP-sum') AS SELECT sum(n) FROM traffic;`)
	s.change(100)
	s.await(job, "sum", map[string]string{"[]": `{"sum":200}`})
}

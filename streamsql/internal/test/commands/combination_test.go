package commands

import (
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// Carts arrive twice, and reserve their products until a deadline. A third of the deadlines pass around the kill.
const reservationsSQL = `SET application_name = 'APP';
CREATE TABLE customers (id int PRIMARY KEY, region int) WITH (topic = 'APP-customers');
CREATE TABLE carts (id int, customer int, lines jsonb, deadline timestamptz, ts timestamptz, WATERMARK FOR ts AS ts)
  WITH (topic = 'APP-carts');
CREATE VIEW reserved AS SELECT id, customer, (line #>> '{amount}')::int AS amount
  FROM (SELECT *, lag(id) OVER (PARTITION BY id ORDER BY ts) FROM carts) c, jsonb_array_elements(lines) line
  WHERE lag IS NULL AND deadline > now();
CREATE MATERIALIZED VIEW held WITH (topic = 'APP-best') AS SELECT id,
  (SELECT coalesce(jsonb_agg(amount ORDER BY r.id, amount), '[]') FROM reserved r WHERE r.customer = c.id) AS amounts FROM customers c;
`

func TestOverNowArraysAndSubqueriesStayExactAfterKill(t *testing.T) {
	s := newShop(t)
	topic := s.app + "-carts"
	kafkatest.CreateTopic(t, s.brokers, topic, 2, nil)
	client := kafkatest.NewClient(t, s.brokers, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	amounts, id, began := map[int][]string{}, 0, time.Now().UnixMilli()
	send := func(carts int) {
		var records []*kgo.Record
		for left := carts - 1; left >= 0; left-- {
			id++
			customer, deadline := s.random.IntN(25), time.Now().Add(time.Duration(left)*time.Millisecond)
			if left%3 > 0 { // the last cart only advances the watermark
				deadline = deadline.Add(24 * time.Hour)
				amounts[customer] = append(amounts[customer], "1", strconv.Itoa(id))
			}
			cart := fmt.Appendf(nil, `{"id":%d,"lines":[{"amount":%[1]d},{"amount":1}],"customer":%d,"deadline":%d,"ts":%d}`,
				id, customer, deadline.UnixMilli(), began+int64(id))
			records = append(records, &kgo.Record{Topic: topic, Value: cart}, &kgo.Record{Topic: topic, Partition: 1, Value: cart})
		}
		require.NoError(t, client.ProduceSync(t.Context(), records...).FirstErr())
		s.change(100)
	}
	job := s.start(s.file(reservationsSQL))
	check := func() {
		rows := map[string]string{}
		for customer := range s.regions {
			rows[strconv.Itoa(customer)] = fmt.Sprintf(`{"id":%d,"amounts":[%s]}`, customer, strings.Join(amounts[customer], ", "))
		}
		s.await(job, "best", rows)
	}
	send(30)
	check()
	pid, err := strconv.Atoi(job.AwaitOutput(t, &job.Err, `pid=(\d+)`))
	require.NoError(t, err)
	send(3000)
	job.AwaitCommitted(t, s.brokers, s.app, topic, 61)
	require.NoError(t, syscall.Kill(pid, syscall.SIGKILL))
	send(30)
	check()
}

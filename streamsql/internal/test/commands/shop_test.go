package commands

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

// shopSQL has a join and a top N over updating tables, and a count over a stream, which shows any record that is applied twice.
const shopSQL = `SET application_name = 'APP';
CREATE TABLE customers (id int PRIMARY KEY, region int) WITH (topic = 'APP-customers');
CREATE TABLE orders (id int PRIMARY KEY, customer int, amount int) WITH (topic = 'APP-orders');
CREATE TABLE visits (customer int) WITH (topic = 'APP-visits');
CREATE MATERIALIZED VIEW best WITH (topic = 'APP-best') AS SELECT * FROM (
  SELECT region, o.id, amount, row_number() OVER (PARTITION BY region ORDER BY amount DESC, o.id) AS place
  FROM orders o JOIN customers c ON o.customer = c.id) ranked WHERE place <= 3;
CREATE MATERIALIZED VIEW traffic WITH (topic = 'APP-traffic') AS SELECT customer, count(*) AS n FROM visits GROUP BY customer;
`

type order struct{ id, customer, amount int }

// A shop writes random changes to real Kafka, and knows the rows that the views must have.
type shop struct {
	t       *testing.T
	brokers []string
	app     string
	random  *rand.Rand

	regions, visits map[int]int // by customer
	orders          map[int]order
	written         map[string]int64 // records by table
}

func newShop(t *testing.T) *shop {
	t.Parallel()
	seed := tier.Seed(t)
	s := &shop{
		t: t, brokers: kafkatest.Shared(t).Addrs(), app: fmt.Sprintf("shop%x", seed), random: rand.New(rand.NewPCG(seed, 0)),
		regions: map[int]int{}, visits: map[int]int{}, orders: map[int]order{}, written: map[string]int64{},
	}
	s.createCompacted("customers", "orders", "best", "traffic")
	kafkatest.CreateTopic(t, s.brokers, s.app+"-visits", 2, nil)
	return s
}

func (s *shop) createCompacted(topics ...string) {
	for _, topic := range topics {
		kafkatest.CreateTopic(s.t, s.brokers, s.app+"-"+topic, 2, map[string]string{"cleanup.policy": "compact"})
	}
}

func (s *shop) file(text string) string {
	return write(s.t, "shop.sql", strings.ReplaceAll(text, "APP", s.app))
}

func (s *shop) run(status int, args ...string) string {
	s.t.Helper()
	return run(s.t, status, append(args, "--brokers", s.brokers[0])...)
}

func (s *shop) start(job string, more ...string) *streamruntest.Process {
	args := []string{"run", job, "--brokers", s.brokers[0], "--state-dir", s.t.TempDir(), "--queries", kafkatest.ReservedAddress(s.t)}
	return start(s.t, append(append(args, "--leave"), more...)...)
}

// change inserts, updates or deletes n rows, and adds n visits.
func (s *shop) change(n int) {
	var records []*kgo.Record
	add := func(topic string, key int, format string, args ...any) {
		s.written[topic]++
		records = append(records, &kgo.Record{Topic: s.app + "-" + topic, Key: fmt.Append(nil, key), Value: fmt.Appendf(nil, format, args...)})
	}
	for range n {
		o := order{s.random.IntN(200), s.random.IntN(30), s.random.IntN(100)}
		s.visits[o.customer]++
		add("visits", o.customer, `{"customer":%d}`, o.customer)
		switch choice := s.random.IntN(20); {
		case choice < 1:
			delete(s.regions, o.customer)
			add("customers", o.customer, "")
		case choice < 6:
			s.regions[o.customer] = s.random.IntN(8)
			add("customers", o.customer, `{"id":%d,"region":%d}`, o.customer, s.regions[o.customer])
		case choice < 9:
			delete(s.orders, o.id)
			add("orders", o.id, "")
		default:
			s.orders[o.id] = o
			add("orders", o.id, `{"id":%d,"customer":%d,"amount":%d}`, o.id, o.customer, o.amount)
		}
	}
	client := kafkatest.NewClient(s.t, s.brokers, kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)))
	if err := client.ProduceSync(s.t.Context(), records...).FirstErr(); err != nil {
		s.t.Fatal(err)
	}
}

// best returns the three largest orders of each region.
func (s *shop) best() map[int][]order {
	best := map[int][]order{}
	for _, o := range slices.SortedFunc(maps.Values(s.orders), func(a, b order) int { return cmp.Or(b.amount-a.amount, a.id-b.id) }) {
		if region, ok := s.regions[o.customer]; ok && len(best[region]) < 3 {
			best[region] = append(best[region], o)
		}
	}
	return best
}

// awaitViews waits until the topics of shopSQL have the expected rows.
func (s *shop) awaitViews(job *streamruntest.Process) {
	s.t.Helper()
	rows := map[string]string{}
	for region, orders := range s.best() {
		for i, o := range orders {
			rows[fmt.Sprintf("[%d,%d]", region, i+1)] = fmt.Sprintf(`{"region":%d,"id":%d,"amount":%d,"place":%d}`, region, o.id, o.amount, i+1)
		}
	}
	s.await(job, "best", rows)
	s.await(job, "traffic", numberRows("customer", s.visits))
}

// numberRows returns the rows of a view with a key column and the column n.
func numberRows(column string, numbers map[int]int) map[string]string {
	rows := map[string]string{}
	for key, n := range numbers {
		rows[fmt.Sprint(key)] = fmt.Sprintf(`{%q:%d,"n":%d}`, column, key, n)
	}
	return rows
}

func (s *shop) await(job *streamruntest.Process, topic string, want map[string]string) {
	s.t.Helper()
	job.Eventually(s.t, func() error {
		got := map[string]string{}
		for _, r := range slices.Concat(kafkatest.ReadAll(s.t, s.brokers, s.app+"-"+topic, kgo.ReadCommitted())...) {
			if got[string(r.Key)] = string(r.Value); r.Value == nil {
				delete(got, string(r.Key))
			}
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("topic %s has\n%v\ninstead of\n%v", topic, got, want)
		}
		return nil
	})
}

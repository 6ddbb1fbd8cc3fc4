package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/wait"
	"github.com/weirstream/weir/stream"
)

const (
	partitions    = 2
	customerCount = 12
	patience      = 3 * time.Minute
)

// A sale is an order with what the test knows of it.
type sale struct {
	Order
	number, quarter int // of the customer, and of the day since the start
	country         string
}

// countryOf lets some customers move in every quarter of a day.
func countryOf(customer, quarter int) string {
	return []string{"NO", "SE", "DK"}[(customer+quarter/(1+customer%5))%3]
}

// A shop is the job on a real broker, with a model of its sinks.
type shop struct {
	t                 *testing.T
	addrs             []string
	log               apptest.Log
	backups, rollback string
	run               *apptest.Run

	start   time.Time
	quarter int
	sold    []sale
	sums    map[string]func(sale) (key string, n int64) // by sink topic
}

func openShop(t *testing.T) *shop {
	broker := kafkatest.Start(t, kafkatest.QuickCleaner(),
		kafkatest.Set("log.retention.check.interval.ms=200"), kafkatest.Set("log.initial.task.delay.ms=0"))
	s := &shop{
		t: t, addrs: []string{broker.Addr()}, backups: t.TempDir(), start: time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, -5),
		sums: map[string]func(sale) (string, int64){},
	}
	s.log.ShowOnFailure(t)
	// Kafka rolls segments by the timestamps of their records, and cleans or deletes only those that it has rolled.
	kafkatest.CreateTopic(t, s.addrs, "orders", partitions, map[string]string{"retention.ms": "-1", "segment.ms": "1800000"})
	kafkatest.CreateTopic(t, s.addrs, "customers", partitions,
		map[string]string{"cleanup.policy": "compact", "segment.ms": "1800000", "min.compaction.lag.ms": "999999999999"})
	for _, sink := range []string{"large", "sales", "revenue", "late", "turnover", "visits", "daily", "recent", "population", "residents"} {
		kafkatest.CreateTopic(t, s.addrs, sink, 1, nil)
	}
	kafkatest.CreateTopic(t, s.addrs, "spending", 3, map[string]string{"cleanup.policy": "compact", "segment.ms": "1800000"})
	return s
}

func (s *shop) build(top *stream.Topology) *stream.App {
	app, err := top.Build(stream.Config{
		Brokers: s.addrs, StateDir: s.t.TempDir(), Workers: 1, Logger: s.log.Logger(), Deploy: s.backups, Rollback: s.rollback,
	})
	require.NoError(s.t, err)
	return app
}

func (s *shop) refuses(top *stream.Topology, text string) {
	s.t.Helper()
	_, err := s.build(top).Plan(s.t.Context())
	require.ErrorIs(s.t, err, stream.ErrRefused)
	require.ErrorContains(s.t, err, text)
}

func (s *shop) deployUnderTraffic(top *stream.Topology) {
	s.t.Helper()
	app, previous := s.build(top), s.run
	s.trade(func() { s.run = apptest.Start(s.t, app.Run) })
	s.await(app.Ready)
	if previous != nil {
		previous.Stop()
	}
}

func (s *shop) lastDeployment() string {
	ids := regexp.MustCompile(`Deployment (\S+) is complete`).FindAllStringSubmatch(s.log.String(), -1)
	return ids[len(ids)-1][1]
}

func (s *shop) await(f func() error) {
	s.t.Helper()
	require.NoError(s.t, wait.For(s.run.Running, patience, f))
}

// send writes one record for each customer.
func (s *shop) send(topic string, at time.Time, value func(number int, id string) any) {
	var records []*kgo.Record
	for number := range customerCount {
		key := fmt.Append(nil, "customer-", number)
		text, err := json.Marshal(value(number, string(key)))
		require.NoError(s.t, err)
		records = append(records, &kgo.Record{Topic: topic, Partition: flow.Murmur2.Place(key, partitions), Key: key, Value: text, Timestamp: at})
	}
	kafkatest.Produce(s.t, s.addrs, records...)
}

func (s *shop) now() time.Time { return s.start.Add(time.Duration(s.quarter) * 6 * time.Hour) }

// trade sends the input of six hours, calls begin before the first order, and then checks the sinks.
func (s *shop) trade(begin func()) {
	s.t.Helper()
	s.send("customers", s.now(), func(number int, id string) any { return Customer{id, countryOf(number, s.quarter), s.now()} })
	if s.run != nil {
		s.await(wait.Condition("the job to read the customers", func() bool {
			offsets := kafkatest.CommittedOffsets(s.t, s.addrs, "shop")["customers"]
			return offsets[0].At+offsets[1].At == int64(s.quarter+1)*customerCount
		}))
	}
	begin()
	for hour := range 6 {
		at := s.now().Add(time.Duration(hour)*time.Hour + 30*time.Minute)
		s.send("orders", at, func(number int, id string) any {
			o := Order{id, int64(1 + number*(len(s.sold)%70)), at} // the first customers have only small orders
			s.sold = append(s.sold, sale{o, number, s.quarter, countryOf(number, s.quarter)})
			return o
		})
		s.await(wait.Condition("the sales", func() bool { return len(s.read("sales")) >= len(s.sold) }))
	}
	s.quarter++
	s.awaitWindows("revenue", time.Hour, s.start)
	for topic, term := range s.sums {
		s.awaitRows(topic, s.sum(term))
	}
}

func (s *shop) expect(topic string, term func(sale) (string, int64)) { s.sums[topic] = term }

func (s *shop) sum(term func(sale) (string, int64)) map[string]int64 {
	sums := map[string]int64{}
	for _, o := range s.sold {
		if key, n := term(o); n != 0 {
			sums[key] += n
		}
	}
	return sums
}

func (s *shop) population() map[string]int64 {
	counts := map[string]int64{}
	for number := range customerCount {
		counts[countryOf(number, s.quarter-1)]++
	}
	return counts
}

func (s *shop) read(topic string) []*kgo.Record {
	return slices.Concat(kafkatest.ReadAll(s.t, s.addrs, topic, kgo.ReadCommitted())...)
}

func (s *shop) awaitContents(topic string, want map[string]int64, apply func(map[string]int64, *kgo.Record)) {
	s.t.Helper()
	s.await(func() error {
		got := map[string]int64{}
		for _, r := range s.read(topic) {
			apply(got, r)
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("topic %s has %v, instead of %v", topic, got, want)
		}
		return nil
	})
}

func (s *shop) awaitRows(topic string, want map[string]int64) {
	s.t.Helper()
	s.awaitContents(topic, want, func(rows map[string]int64, r *kgo.Record) {
		if delete(rows, string(r.Key)); r.Value != nil {
			var n int64
			require.NoError(s.t, json.Unmarshal(r.Value, &n))
			rows[string(r.Key)] = n
		}
	})
}

// awaitWindows expects each closed window once, from the first one on.
func (s *shop) awaitWindows(topic string, size time.Duration, first time.Time) {
	s.t.Helper()
	want := s.sum(func(o sale) (string, int64) {
		start := o.At.Truncate(size)
		return fmt.Sprint(o.country, start.Unix()), o.Cents * oneIf(!start.Before(first) && start.Add(size).Before(s.now()))
	})
	s.awaitContents(topic, want, func(sums map[string]int64, r *kgo.Record) {
		var result Revenue
		require.NoError(s.t, json.Unmarshal(r.Value, &result))
		sums[fmt.Sprint(string(r.Key), result.Hour.Unix())] += result.Cents
	})
}

func (s *shop) compactCustomers() {
	kafkatest.SetTopicConfigs(s.t, s.addrs, "customers", map[string]string{"min.compaction.lag.ms": "0", "min.cleanable.dirty.ratio": "0"})
	s.await(wait.Condition("compaction", func() bool { return len(s.read("customers")) < s.quarter*customerCount }))
}

func (s *shop) expireOrders(before time.Time) {
	kafkatest.SetTopicConfigs(s.t, s.addrs, "orders", map[string]string{"retention.ms": fmt.Sprint(time.Since(before).Milliseconds())})
	client := kafkatest.NewClient(s.t, s.addrs)
	s.await(wait.Condition("retention", func() bool {
		starts, err := topicio.List(s.t.Context(), client, topicio.LogStart, "orders")
		return err == nil && slices.Min(slices.Collect(maps.Values(starts))) > 0
	}))
}

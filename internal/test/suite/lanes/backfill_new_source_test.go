package lanes

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// Each number replaces a row of a new table, and is then looked up there. It finds a later number if the backfill has read the table too
// far, and an earlier one if not far enough. Other records go to the other partition.
func TestBackfillStopsANewSourceWhereTheJobHasStopped(t *testing.T) {
	for name, c := range map[string]struct {
		isRekeyed, hasOrder    bool // hasOrder: the deployed release orders another topic, so its drain takes longer
		hasWrongTime, isHidden bool // of the other records; isHidden: rows are in open transactions
		clock                  time.Duration
	}{
		"beside an ordered topic":     {hasOrder: true},
		"one wrong time":              {hasWrongTime: true},
		"open transactions":           {isHidden: true},
		"rekeyed, one wrong time":     {isRekeyed: true, hasWrongTime: true},
		"rekeyed, open transactions":  {isRekeyed: true, isHidden: true},
		"rekeyed, clock is ahead":     {isRekeyed: true, clock: 3 * time.Second},
		"rekeyed, times are historic": {isRekeyed: true, clock: -time.Hour},
	} {
		t.Run(name, kafkatest.Simulated(func(t *testing.T) {
			f := newFixture(t)
			for _, topic := range []string{"lookups", "copy", "unrelated", "unrelated-copy"} {
				kafkatest.CreateTopic(t, f.addrs, topic, 2, nil)
			}
			release := func(backfills bool) *stream.Topology {
				top := stream.New(app)
				lookups := top.Stream(textTopic("lookups"))
				if lookups.To(textTopic("copy")); c.hasOrder {
					top.Stream(textTopic("unrelated")).SelectKey(func(s string) string { return s }).Repartition("unrelated").
						To(textTopic("unrelated-copy"))
				}
				if !backfills {
					return top
				}
				rows := top.Stream(textTopic("in"))
				if c.isRekeyed {
					rows = rows.Filter(func(s string) bool { return s != "other" }).
						SelectKey(func(string) string { return "k" }).Repartition("rekeyed")
				}
				lookups.Filter(func(s string) bool { return s != "other" }).
					JoinTable(rows.ToTable("latest"), func(n, row string) string { return n + " " + row }).To(textTopic("out"))
				top.Backfill("out", 1)
				return top
			}
			partitioner := kgo.StickyKeyPartitioner(nil).ForTopic("")
			homeOf := func(key []byte) int32 { return int32(partitioner.Partition(&kgo.Record{Key: key}, 2)) }
			record := func(topic string, key []byte, value any, at time.Time) *kgo.Record {
				return &kgo.Record{Topic: topic, Partition: homeOf(key), Key: key, Value: fmt.Append(nil, value), Timestamp: at}
			}
			key, otherKey := []byte("k"), []byte("o")
			for homeOf(otherKey) == homeOf(key) {
				otherKey = append(otherKey, 'o')
			}
			if c.isHidden {
				f.keepTransactionOpen(func() *kgo.Record { return record("in", otherKey, "other", time.Now()) })
			}
			last := f.underLoad(func(n int64, at time.Time) []*kgo.Record {
				list := []*kgo.Record{record("in", key, n, at.Add(c.clock)), record("lookups", key, n, at.Add(c.clock))}
				if c.hasWrongTime && n == 50 {
					list = append(list, record("lookups", otherKey, "other", at.Add(40*time.Second)))
				} else if c.isHidden {
					list = append(list, record("lookups", otherKey, "other", at))
				}
				return list
			}, func() {
				apptest.Start(t, f.appOf(release(false)).Run)
				f.awaitMetric("records_in_total", 100)
				require.NoError(t, f.deploy(release(true), t.TempDir(), nil))
				apptest.Start(t, f.appOf(release(true)).Run)
			})
			for i, result := range f.awaitOutput(int(last))["k"] {
				require.Equal(t, fmt.Sprint(i+1, i+1), result)
			}
		}))
	}
}

// keepTransactionOpen writes one record after the other, each in a transaction of four seconds.
func (f *fixture) keepTransactionOpen(next func() *kgo.Record) {
	producer := kafkatest.NewClient(f.t, f.addrs, kgo.TransactionalID("slow"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	apptest.Start(f.t, func(ctx context.Context) (err error) {
		for err == nil {
			if err = producer.BeginTransaction(); err == nil {
				err = producer.ProduceSync(ctx, next()).FirstErr()
			}
			if <-time.After(4 * time.Second); err == nil { // simulated
				err = producer.EndTransaction(ctx, kgo.TryCommit)
			}
		}
		if ctx.Err() != nil {
			return nil
		}
		return err
	})
}

package postgres

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// The other records are still written, in every test driver variant.
func TestRejectedRowBecomesDeadLetter(t *testing.T) {
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		pool := pgtest.Shared(t).Pool(t, "CREATE TABLE views (page text, minute timestamptz, views bigint CHECK (views <> 3))")
		table := Insert(New(pool), "views", toView)
		require.NoError(t, table.Check(t.Context()))
		top := stream.New("app")
		top.Stream(numbers, stream.OnError(stream.DeadLetter("dead"))).Into("views", table)
		d := streamtest.New(t, top, vary)
		for i := range int64(6) {
			d.Send(numbers, "a", i, time.UnixMilli(i))
		}
		d.Finish()
		require.Equal(t, "0,1,2,4,5", one[string](t, pool, "SELECT string_agg(views::text, ',' ORDER BY views) FROM views"))
		letters := d.ReceivedBytes("dead")
		require.NotEmpty(t, letters)
		require.Contains(t, string(letters[0].Headers.Get("weir.dlq.error")), "violates check constraint")
		require.Contains(t, string(letters[0].Headers.Get("weir.dlq.error")), "Failing row contains")
	})
}

func TestRejectedRowStaysOutOfTheLog(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, "CREATE TABLE views (page text, minute timestamptz, views bigint CHECK (views <> 3))")
	table := Insert(New(pool), "views", toView)
	require.NoError(t, table.Check(t.Context()))
	brokers, log := kafkatest.Shared(t).Addrs(), new(apptest.Log)
	kafkatest.CreateTopic(t, brokers, "rejected-numbers", 1, nil)
	value, err := serde.Int64.Append(nil, 3)
	require.NoError(t, err)
	kafkatest.Produce(t, brokers, &kgo.Record{Topic: "rejected-numbers", Key: []byte("secret"), Value: value})
	top := stream.New("rejected-row")
	top.Stream(stream.NewTopic("rejected-numbers", serde.String, serde.Int64)).Into("views", table)
	app, err := top.Build(stream.Config{Brokers: brokers, StateDir: t.TempDir(), Logger: log.Logger()})
	require.NoError(t, err)
	log.Logger().Error("stopped", "error", apptest.Start(t, app.Run).Wait())
	require.Len(t, log.Lines("msg=stopped", "partition 0, offset 0", "views_views_check"), 1, log.String())
	require.NotContains(t, log.String(), "secret")
}

// Both ann=10 and bob=10 fail, and ann=20 reaches the table. Cy's tombstone has no value from which Once could take an event ID.
func TestUpsertKeepsItsRowsThroughARedriveAndAnUncheckedTombstone(t *testing.T) {
	const in, failed = "latest-views-in", "latest-views-failed"
	pool, brokers, dir := pgtest.Shared(t).Pool(t, viewsTable), kafkatest.Shared(t).Addrs(), t.TempDir()
	kafkatest.CreateTopic(t, brokers, in, 1, nil)
	kafkatest.CreateTopic(t, brokers, failed, 1, nil)
	views := func(page string, n int64) *kgo.Record {
		value, err := serde.Int64.Append(nil, n)
		require.NoError(t, err)
		return &kgo.Record{Topic: in, Key: []byte(page), Value: value}
	}
	kafkatest.Produce(t, brokers, views("ann", 10), views("bob", 10), views("ann", 20), views("cy", 30),
		&kgo.Record{Topic: in, Key: []byte("cy")})
	run := func(bad int64) {
		toRow := func(r stream.Record[string, int64]) view { return view{r.Key, time.UnixMilli(0), r.Value} }
		top := stream.New("latest-views")
		top.Stream(stream.NewTopic(in, serde.String, serde.Int64), stream.OnError(stream.DeadLetter(failed))).
			TryMap(func(n int64) (int64, error) {
				if n == bad {
					return 0, errors.New("rejected")
				}
				return n, nil
			}).
			Into("views", Upsert(New(pool), "views", toRow, Once("views", toEvent)))
		app, err := top.Build(stream.Config{Brokers: brokers, StateDir: dir, Workers: 1, Logger: new(apptest.Log).Logger()})
		require.NoError(t, err)
		require.NoError(t, app.RunUntilEnd(t.Context()))
	}

	run(10)
	var refusals string
	skip := func(e *dlq.RedriveError) { refusals += e.Why }
	_, err := dlq.RedriveAll(t.Context(), kafkatest.NewClient(t, brokers), failed, dlq.RedriveOptions{Skip: skip})
	require.NoError(t, err)
	require.Contains(t, refusals, "may replace a later row in sink views")
	run(-1)
	require.Equal(t, "ann=20 bob=10 cy=30", one[string](t, pool, "SELECT string_agg(page || '=' || views, ' ' ORDER BY page) FROM views"))
	require.True(t, slices.ContainsFunc(kafkatest.ReadAll(t, brokers, failed, kgo.ReadCommitted())[0], func(r *kgo.Record) bool {
		return string(r.Key) == "cy" && strings.Contains(dlq.Parse(r).Error, "use postgres.OnceRecord")
	}))
}

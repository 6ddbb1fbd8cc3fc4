package postgres

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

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

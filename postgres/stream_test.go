package postgres

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/postgres/internal/pgtest"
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
	})
}

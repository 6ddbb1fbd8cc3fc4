package participant

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func TestServeAnswersEveryCommand(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, ledger)
	commands, top := stream.NewTopic("commands", serde.String, serde.String), stream.New("service")
	errs := map[string]error{"refuse": stream.Permanent(errors.New("no")), "fail": errors.New("unavailable")}
	newParticipant(pool).Serve("serve", 4, top.Stream(commands).OnError(stream.DeadLetter("dead")),
		func(ctx context.Context, tx pgx.Tx, _ saga.Command, value string) ([]byte, error) {
			return write("all", value, errs[value])(ctx, tx)
		})
	d := streamtest.New(t, top)

	d.Send(commands, "order", "not a command", time.Now())
	require.Len(t, d.ReceivedBytes("dead"), 1)
	for n, c := range []struct {
		cmd          saga.Command
		value, reply string
	}{
		{do("a"), "1", `{"id":"a","attempt":1,"outcome":"done","data":1}`},
		{do("a"), "2", `{"id":"a","attempt":2,"outcome":"done","data":1}`},
		{undo("a"), "3", `{"id":"a:undo","attempt":3,"outcome":"done","data":3}`},
		{do("b"), "fail", `{"id":"b","attempt":4,"outcome":"failed","error":"unavailable (command b)"}`},
		{do("b"), "refuse", `{"id":"b","attempt":5,"outcome":"refused","error":"no"}`},
		{do("b"), "4", `{"id":"b","attempt":6,"outcome":"refused","error":"no"}`},
		{do("a"), "5", `{"id":"a","attempt":7,"outcome":"refused","error":"the command has been undone"}`},
	} {
		c.cmd.Attempt, c.cmd.ReplyTo = n+1, []string{"replies", "other-replies"}[n%2]
		d.SendRecord(commands, stream.Record[string, string]{Key: "another key", Value: c.value, Headers: c.cmd.Headers(), Time: time.Now()})
		replies := d.ReceivedBytes(c.cmd.ReplyTo)
		require.Len(t, replies, 1)
		require.Equal(t, "order", string(replies[0].Key))
		require.Equal(t, c.reply, string(replies[0].Value))
		d.CrashAndWipe()
	}
	require.Equal(t, "1 3", entries(t, pool, "all"))
}

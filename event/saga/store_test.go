package saga

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// A damagedCoordinator stores the data of a start without headers as the key of a deadline.
type damagedCoordinator struct{ *coordinator[string] }

func (c damagedCoordinator) Process(ctx *stream.Context[Status[string]], r stream.Record[string, input[string]]) error {
	if len(r.Headers) > 0 {
		return c.coordinator.Process(ctx, r)
	}
	c.store.deadlines.Put(r.Value.Data, trace{})
	c.store.sharedTimer.Set(ctx.Now().Add(time.Second))
	return nil
}

func TestCorruptDeadlineKeyIsAnError(t *testing.T) {
	starts, out := stream.NewTopic("starts", serde.String, serde.String), stream.NewTopic("out", serde.String, serde.String)
	do := Send(out, func(data string) string { return data })
	start := func(d *streamtest.Driver, tenant string) {
		d.SendRecord(starts, stream.Record[string, string]{Key: "k", Time: time.Now(), Headers: event.Meta{ID: "1", Tenant: tenant}.Headers()})
	}
	for _, key := range []string{"", "00", "000000000000000Aid", "-not-a-number-at-all"} {
		for _, read := range []func(*streamtest.Driver){
			func(d *streamtest.Driver) { d.Sleep(time.Second) },
			func(d *streamtest.Driver) { start(d, "first"); start(d, "second") },
		} {
			def, err := newDefinition(Saga[string]{Name: "saga", Replies: "replies", Steps: []Step[string]{{Name: "a", Do: do}}})
			require.NoError(t, err)
			top := stream.New("app")
			def.dataSerde = onceSerde[string](top)
			statuses := top.Stream(starts).Map(startInput).Process("saga", func(op *stream.Operator) damagedCoordinator {
				return damagedCoordinator{def.newCoordinator(op)}
			})
			action := &def.actions[0][0]
			action.emit = action.route(statuses, action.eventType)
			def.names = def.declare(top, "saga", "replies").Names
			d := streamtest.New(t, top)
			d.Send(starts, "k", key, time.Now())
			err = d.Fails(func() { read(d) })
			require.ErrorContains(t, err, "of state variable tenant-deadlines is corrupt; restore a savepoint")
			require.NotContains(t, err.Error(), "panic")
		}
	}
}

package operator

import (
	"errors"
	"time"

	"github.com/weirstream/weir/internal/debezium"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql/internal/format"
)

// Upserts is the stateless processor that turns the records of a rekeyed table into whole rows and tombstones, with their positions.
type Upserts struct{ Reader *TableReader }

// EventTime returns the time of a value for its source. A delete event has none, and must not advance the watermark.
func (u Upserts) EventTime(e format.Event) time.Time {
	if e.Row == nil {
		return time.UnixMilli(0)
	}
	return e.Row[u.Reader.table.TimeColumn].Time()
}

// Process emits the row of a record, or a tombstone.
func (u Upserts) Process(ctx *context, r stream.Record[*format.Key, format.Event]) error {
	switch {
	case r.Key == nil && r.Deleted:
		return nil
	case r.Key == nil && u.Reader.table.Envelope != "":
		return debezium.ErrNoKey
	case r.Key == nil:
		return errors.New("the record has no key to identify its row; write the topic with keys, or remove PRIMARY KEY")
	}
	sent := kafkaTime(ctx)
	ctx.SetHeaders(r.Value.Position.AddTo(r.Headers, r.Origin.Partition, sent.UnixMilli()))
	if r.Value.Row == nil {
		ctx.SetTime(sent) // like the tombstone that remains of it after compaction
		ctx.Delete()
		return nil
	}
	c, err := u.Reader.Complete(record{Key: r.Key.Text, Value: Change{New: r.Value.Row}, Time: sent, Headers: r.Headers, Origin: r.Origin})
	if err == nil {
		ctx.Emit(c)
	}
	return err
}

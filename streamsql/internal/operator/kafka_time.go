package operator

import (
	"time"

	"github.com/weirstream/weir/internal/data/callhooks"
)

// WithKafkaTime is the stateless processor that completes the rows of a table with two times. Other operators see only the event time.
type WithKafkaTime struct{ Reader *TableReader }

// Process emits the whole row of a record, or its tombstone.
func (w WithKafkaTime) Process(ctx *context, r record) error {
	if r.Deleted {
		ctx.Delete()
		return nil
	}
	r.Time = kafkaTime(ctx)
	c, err := w.Reader.Complete(r)
	if err == nil {
		ctx.Emit(c)
	}
	return err
}

func kafkaTime(ctx *context) time.Time { return time.UnixMilli(callhooks.Of(ctx).KafkaTime()) }

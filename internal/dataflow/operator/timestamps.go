package operator

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// Timestamps of Kafka records are ms since the epoch. Producers that write seconds
// or microseconds, or none, or whose clocks are wrong, do not hear of it from Kafka.
const (
	noTimestamp = -1              // how Kafka says that there is none
	year2000    = 946_684_800_000 // nothing that Kafka holds was written before
	lastTime    = 253_402_300_799_999
	dayAhead    = flow.FarAhead
)

// timestamps looks at the timestamps of one partition of a source whose event time
// they are.
type timestamps struct {
	possible int64 // up to here, and from 2000, nothing is odd: a day ahead of the clock as it was last looked at
	told     bool  // of an odd one: once is enough
}

// allow returns an error for a timestamp that is no time. Of others that cannot be
// right it tells: old data may have such. The task reports those that are ahead
// of the clock.
func (t *timestamps) allow(c *flow.Context, rec *kgo.Record, ms int64) (flow.Reason, error) {
	if year2000 <= ms && ms <= t.possible {
		return 0, nil
	}
	var why flow.Reason
	var err error
	switch {
	case ms == math.MaxInt64 || ms == math.MinInt64:
		return flow.Future, errors.New("its event time is an end of time")
	case ms == noTimestamp && rec.Timestamp.Equal(time.UnixMilli(noTimestamp)):
		why, err = flow.NoTime, fmt.Errorf("it has no timestamp; let the producers of topic %s set one, "+
			"or take event time from values (Topic.Timestamps), "+
			"or go on without such records: stream.OnError(stream.Skip()), or DeadLetter", rec.Topic)
	case ms > lastTime:
		why, err = flow.Future, fmt.Errorf("its timestamp %d is no time in milliseconds%s; let the producers of topic %s write milliseconds, "+
			"or take event time from values (Topic.Timestamps), or go on without such records: stream.OnError(stream.Skip()), or DeadLetter",
			ms, unitText(ms, c.Task.Now(), " but looks like "), rec.Topic)
	case t.told:
		return 0, nil
	}
	if now := c.Task.Now(); err != nil || ms < year2000 {
		t.tell(c, rec, ms, now)
	} else {
		t.possible = now + dayAhead
	}
	return why, err
}

// tell names a timestamp that is odd, once.
func (t *timestamps) tell(c *flow.Context, rec *kgo.Record, ms, now int64) {
	if t.told {
		return
	}
	t.told = true
	level, what := slog.LevelWarn, "a record has no timestamp"
	attrs := []any{"topic", rec.Topic, "partition", rec.Partition, "offset", rec.Offset}
	if ms != noTimestamp {
		unit := unitOf(ms, now)
		attrs = append(attrs, "timestamp", ms, "as milliseconds", time.UnixMilli(ms).UTC().Format(time.RFC3339))
		switch {
		case unit != "":
			what = "a record's timestamp is not in milliseconds"
			attrs = append(attrs, "looks like", unit)
		case ms < year2000: // as old data has, and tests
			level, what = slog.LevelInfo, "a record is older than Kafka"
		default:
			what = "a record is more than a day ahead of the clock, and those that come after it may be late: see watermark.Strategy.MaxAhead"
		}
	}
	c.Task.Log.Log(c.Task.Life, level, what+"; others of this partition will not be named", attrs...)
}

// unitOf is the unit in which a timestamp would be a time from 2000 to tomorrow;
// empty if none is, or milliseconds are.
func unitOf(ts, now int64) string {
	is := func(ms int64) bool { return year2000 <= ms && ms <= now+dayAhead }
	switch {
	case is(ts):
		return ""
	case ts < lastTime/1000 && is(ts*1000):
		return "seconds"
	case is(ts / 1000):
		return "microseconds"
	case is(ts / 1_000_000):
		return "nanoseconds"
	}
	return ""
}

// unitText is the unit behind some words, or nothing.
func unitText(ts, now int64, before string) string {
	if unit := unitOf(ts, now); unit != "" {
		return before + unit
	}
	return ""
}

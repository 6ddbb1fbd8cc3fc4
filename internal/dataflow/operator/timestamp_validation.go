package operator

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// Kafka timestamps are ms since the epoch. Kafka does not alert producers that use another unit, omit the timestamp or
// have a wrong clock.
const (
	noTimestamp   = -1              // Kafka's marker for a missing timestamp
	year2000      = 946_684_800_000 // earlier timestamps predate Kafka
	startOfYear0  = -62_167_219_200_000
	endOfYear9999 = 253_402_300_799_999
	dayAhead      = flow.FarAhead
)

// A timestampChecker validates the Kafka timestamps of a source partition that uses them as event time.
type timestampChecker struct {
	maxPlausible int64 // one day after the last clock reading
	logged       bool  // a suspicious timestamp has been logged
}

// check returns an error for a missing or out-of-range timestamp. One before 2000 is only logged, since historical data
// may have it. The task reports timestamps that are ahead of the clock.
func (t *timestampChecker) check(c *flow.Context, rec *kgo.Record, ms int64) (flow.Reason, error) {
	if year2000 <= ms && ms <= t.maxPlausible {
		return 0, nil
	}
	var reason flow.Reason
	var err error
	switch {
	case ms == noTimestamp && rec.Timestamp.Equal(time.UnixMilli(noTimestamp)):
		reason, err = flow.NoTime, fmt.Errorf("the record has no timestamp; set one %s", timestampRemedies(c, rec))
	case isOutOfRange(ms):
		reason, err = flow.Future, fmt.Errorf("timestamp %d is not a valid time in milliseconds%s; write milliseconds %s",
			ms, unitText(ms, c.Env.Now(), " but looks like "), timestampRemedies(c, rec))
		if ms < 0 {
			reason = flow.Past
		}
	case t.logged:
		return 0, nil
	}
	if now := c.Env.Now(); err != nil || ms < year2000 {
		t.logOnce(c, rec, ms, now)
	} else {
		t.maxPlausible = now + dayAhead
	}
	return reason, err
}

func isOutOfRange(ms int64) bool { return ms < startOfYear0 || ms > endOfYear9999 }

// timestampRemedies completes the advice for a record with an invalid timestamp. A tombstone has no value to take its time from.
func timestampRemedies(c *flow.Context, rec *kgo.Record) string {
	detail := "extract event time from values (" + remedy.Timestamps.In(c.Env.Language) + ")"
	if rec.Value == nil {
		detail = "also for tombstones"
	}
	return fmt.Sprintf("in the producers of topic %s, %s, or handle such records with %s",
		rec.Topic, detail, remedy.SkipOrDeadLetter.In(c.Env.Language))
}

// logOnce logs the first suspicious timestamp of the partition.
func (t *timestampChecker) logOnce(c *flow.Context, rec *kgo.Record, ms, now int64) {
	if t.logged {
		return
	}
	t.logged = true
	level, message := slog.LevelWarn, "a record has no timestamp"
	attrs := []any{"topic", rec.Topic, "partition", rec.Partition, "offset", rec.Offset}
	if ms != noTimestamp {
		unit := unitOf(ms, now)
		attrs = append(attrs, "timestamp", ms, "as milliseconds", time.UnixMilli(ms).UTC().Format(time.RFC3339))
		switch {
		case unit != "":
			message = "a record's timestamp is not in milliseconds"
			attrs = append(attrs, "looks like", unit)
		case isOutOfRange(ms):
			message = "a record's timestamp is out of range"
		case ms < year2000: // common in historical data and tests
			level, message = slog.LevelInfo, "a record's timestamp is before the year 2000"
		default:
			message = "a record's timestamp is more than a day ahead of the clock, so its window stays open until then; " +
				"to reject such records, see " + remedy.MaxAhead.In(c.Env.Language)
		}
	}
	c.Env.Log.Log(c.Env.Life, level, message+"; logged once per partition", attrs...)
}

// unitOf returns the unit in which ts falls between the year 2000 and tomorrow, or "" if that is milliseconds or no
// unit fits.
func unitOf(ts, now int64) string {
	plausible := func(ms int64) bool { return year2000 <= ms && ms <= now+dayAhead }
	switch {
	case plausible(ts):
		return ""
	case ts < endOfYear9999/1000 && plausible(ts*1000):
		return "seconds"
	case plausible(ts / 1000):
		return "microseconds"
	case plausible(ts / 1_000_000):
		return "nanoseconds"
	}
	return ""
}

// unitText returns prefix followed by the likely unit of ts, or "" if there is none.
func unitText(ts, now int64, prefix string) string {
	if unit := unitOf(ts, now); unit != "" {
		return prefix + unit
	}
	return ""
}

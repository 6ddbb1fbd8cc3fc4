package flow

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Limits are what the settings of a topic demand of a record, besides its size. A broker that refuses one record refuses all
// that were sent with it, and their transaction cannot be committed. So each is looked at before it is sent.
type Limits struct {
	Keyed  bool  // the topic is compacted: a record needs a key
	Timed  bool  // times are compared with the broker's clock
	Behind int64 // ms that a time may be behind it
	Ahead  int64 // ms that a time may be ahead of it
}

// Unlimited are those of a topic that takes any record.
var Unlimited = Limits{Behind: math.MaxInt64, Ahead: math.MaxInt64}

// Read takes what a setting of the topic says. Brokers before Kafka 4 have one for both directions too.
func (l *Limits) Read(setting, value string) {
	n, err := strconv.ParseInt(value, 10, 64)
	within := func(limit *int64) {
		if err == nil {
			*limit = min(*limit, n)
		}
	}
	switch setting {
	case "cleanup.policy":
		l.Keyed = strings.Contains(value, "compact")
	case "message.timestamp.type":
		l.Timed = value == "CreateTime"
	case "message.timestamp.before.max.ms":
		within(&l.Behind)
	case "message.timestamp.after.max.ms":
		within(&l.Ahead)
	case "message.timestamp.difference.max.ms":
		within(&l.Behind)
		within(&l.Ahead)
	}
}

// Narrow takes ms off the time that a record may be away from the clock: so far the broker's clock is from ours.
func (l *Limits) Narrow(ms int64) {
	if l.Behind < math.MaxInt64 {
		l.Behind -= ms
	}
	if l.Ahead < math.MaxInt64 {
		l.Ahead -= ms
	}
}

// A RefusalError says why a topic does not take a record.
type RefusalError struct {
	Reason Reason // that it is counted under
	Text   string // what follows "the record"
}

func (e *RefusalError) Error() string { return "the record " + e.Text }

// Refuses returns why the topic would not take a record, nil if it would.
func (t *Topic) Refuses(key, value []byte, headers []kgo.RecordHeader, ms, now int64) *RefusalError {
	if size := RecordSize(key, value, headers); t.MaxBytes > 0 && size > int(t.MaxBytes) {
		return &RefusalError{TooLarge, fmt.Sprintf("has %d bytes and topic %s takes at most %d (max.message.bytes)", size, t.Name, t.MaxBytes)}
	}
	if t.Keyed && key == nil {
		return &RefusalError{NullKey, fmt.Sprintf("has no key, and topic %s takes none without: it is compacted (cleanup.policy)", t.Name)}
	}
	const none = -1 // Kafka's "no timestamp"
	if !t.Timed || ms == none {
		return nil
	}
	away := func(reason Reason, by int64, way string, most int64, setting string) *RefusalError {
		return &RefusalError{reason, fmt.Sprintf("has the event time %s, %v %s the clock, and topic %s takes at most %v (%s)",
			time.UnixMilli(ms).UTC().Format(time.RFC3339Nano), span(by), way, t.Name, span(most), setting)}
	}
	if ahead := ms - now; ms > now && ahead > t.Ahead {
		return away(Future, ahead, "ahead of", t.Ahead, "message.timestamp.after.max.ms")
	}
	// What is further behind than 64 bits hold is far ahead to a broker.
	if behind := now - ms; ms < now && (behind > t.Behind || behind < 0 && t.Ahead < math.MaxInt64) {
		return away(Past, behind, "behind", t.Behind, "message.timestamp.before.max.ms")
	}
	return nil
}

// span is a number of milliseconds as people read it.
func span(ms int64) time.Duration {
	return time.Duration(min(max(ms, 0), math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
}

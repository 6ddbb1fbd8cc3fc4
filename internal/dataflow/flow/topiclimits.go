package flow

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Limits holds the constraints, other than size, that a topic's configuration places on records. Records are checked
// before they are produced, because one invalid record makes the broker reject the batch, which aborts the transaction.
type Limits struct {
	Keyed  bool  // the topic is compacted: a record needs a key
	Timed  bool  // the broker validates timestamps against its clock
	Behind int64 // maximum timestamp age, in ms
	Ahead  int64 // maximum timestamp lead, in ms

	ClientLimited bool // Topic.MaxBytes is the client's limit, which is lower than the topic's
}

// Unlimited is the Limits value of a topic that accepts any record.
var Unlimited = Limits{Behind: math.MaxInt64, Ahead: math.MaxInt64}

// Read updates l from one topic configuration entry. Brokers before Kafka 4 also have a timestamp limit for both
// directions.
func (l *Limits) Read(setting, value string) {
	n, err := strconv.ParseInt(value, 10, 64)
	lower := func(limit *int64) {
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
		lower(&l.Behind)
	case "message.timestamp.after.max.ms":
		lower(&l.Ahead)
	case "message.timestamp.difference.max.ms":
		lower(&l.Behind)
		lower(&l.Ahead)
	}
}

// Narrow tightens both timestamp limits by ms, to allow for clock skew between this host and the broker.
func (l *Limits) Narrow(ms int64) {
	if l.Behind < math.MaxInt64 {
		l.Behind -= ms
	}
	if l.Ahead < math.MaxInt64 {
		l.Ahead -= ms
	}
}

// A RejectionError explains why a topic would reject a record.
type RejectionError struct {
	Reason Reason // drop reason, for metrics
	Text   string // message without its subject, "the record"
}

func (e *RejectionError) Error() string { return "the record " + e.Text }

// CheckRecord returns the reason why the topic would reject a record, or nil if the record is acceptable.
func (t *Topic) CheckRecord(key, value []byte, headers []kgo.RecordHeader, ms, now int64) *RejectionError {
	if size := RecordSize(key, value, headers); t.MaxBytes > 0 && size > int(t.MaxBytes) {
		if t.ClientLimited {
			return &RejectionError{TooLarge, fmt.Sprintf("has %d bytes, but the client sends at most %d to topic %s "+
				"(max-request-size, or a size option in Config.Client)", size, t.MaxBytes, t.Name)}
		}
		return &RejectionError{TooLarge,
			fmt.Sprintf("has %d bytes, but topic %s accepts at most %d (max.message.bytes)", size, t.Name, t.MaxBytes)}
	}
	if t.Keyed && key == nil {
		return &RejectionError{NullKey, fmt.Sprintf("has no key, but topic %s is compacted and requires one (cleanup.policy)", t.Name)}
	}
	const none = -1 // Kafka's "no timestamp"
	if !t.Timed || ms == none {
		return nil
	}
	outOfRange := func(reason Reason, by int64, direction string, limit int64, setting string) *RejectionError {
		return &RejectionError{reason, fmt.Sprintf("has event time %s, %v %s the clock, but topic %s accepts at most %v (%s)",
			time.UnixMilli(ms).UTC().Format(time.RFC3339Nano), clampedDuration(by), direction, t.Name, clampedDuration(limit), setting)}
	}
	if ahead := ms - now; ms > now && ahead > t.Ahead {
		return outOfRange(Future, ahead, "ahead of", t.Ahead, "message.timestamp.after.max.ms")
	}
	// If the age overflows int64, the broker sees a timestamp far in the future.
	if behind := now - ms; ms < now && (behind > t.Behind || behind < 0 && t.Ahead < math.MaxInt64) {
		return outOfRange(Past, behind, "behind", t.Behind, "message.timestamp.before.max.ms")
	}
	return nil
}

// clampedDuration converts ms to a non-negative Duration without overflow.
func clampedDuration(ms int64) time.Duration {
	return time.Duration(min(max(ms, 0), math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
}

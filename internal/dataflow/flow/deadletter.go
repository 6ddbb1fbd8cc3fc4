package flow

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Header keys of a dead letter. All begin with HeaderPrefix.
const (
	HeaderPrefix    = "weir.dlq."
	HeaderApp       = HeaderPrefix + "app"
	HeaderTopic     = HeaderPrefix + "topic" // source topic of the failed record; absent for a computed result
	HeaderPartition = HeaderPrefix + "partition"
	HeaderOffset    = HeaderPrefix + "offset"
	HeaderTime      = HeaderPrefix + "timestamp" // record timestamp, or event time of a computed result, in ms
	HeaderOperator  = HeaderPrefix + "operator"
	HeaderReason    = HeaderPrefix + "reason"
	HeaderError     = HeaderPrefix + "error"
	HeaderStack     = HeaderPrefix + "stack"      // stack trace of a panic
	HeaderAttempts  = HeaderPrefix + "attempts"   // attempt count, including attempts before a redrive
	HeaderFirstSeen = HeaderPrefix + "first-seen" // time of the first failure, in ms
	HeaderWindow    = HeaderPrefix + "window"     // window of a windowed result
	HeaderRedriven  = HeaderPrefix + "redriven"   // on a redriven record: identifies its dead letter
	HeaderOrigin    = HeaderPrefix + "origin"     // last header of a redriven record: its original position; see PlaceOf
)

// Maximum sizes of the error and stack headers, in bytes.
const (
	maxError = 4 << 10
	maxStack = 16 << 10
)

// deadLetter writes the source record to a dead-letter topic, with the failure details in headers. A computed result
// has no source record, so its store key is written without a value. The timestamp is the failure time rather than the
// event time, so that retention does not delete dead letters of old events early.
func (c *Context) deadLetter(topic string, node int32, reason Reason, err error, attempts int) {
	if b := c.Env.Backfill; b != nil {
		if c.recordFailure(node, err); b.Deployed[int(node)] {
			return
		}
	}
	t, terr := c.Env.Out.Topic(topic)
	if terr != nil {
		c.Fail(fmt.Errorf("dead-letter topic of operator %s: %w", c.Env.Names[node], terr))
		return
	}
	key, value, headers := c.RawKey, []byte(nil), c.Headers
	partition := c.Env.Partition % t.Partitions
	if r := c.Source; r != nil {
		key, value, headers = r.Key, r.Value, r.Headers
		partition = r.Partition % t.Partitions
	}
	now := c.Env.Now()
	letter := c.deadLetterHeaders(headers, node, reason, err, attempts, now)
	letter = c.fitRoute(t, key, value, letter)
	if rejection := t.CheckRecord(key, value, letter, now, now); rejection != nil {
		c.Fail(&RecordError{Operator: c.Env.Names[node], Where: c.Where(), Err: fmt.Errorf(
			"dead letter %s (original error: %w)", rejection.Text, err)})
		return
	}
	c.Env.DeadLetters[topic]++
	c.Env.Out.Send(t, partition, key, value, now, letter)
}

// deadLetterHeaders returns the record's headers plus the failure details. A redriven record keeps its attempt count
// and first-seen time.
func (c *Context) deadLetterHeaders(
	original []kgo.RecordHeader, node int32, reason Reason, err error, attempts int, now int64,
) []kgo.RecordHeader {
	headers := make([]kgo.RecordHeader, 0, len(original)+12)
	firstSeen, origin := strconv.FormatInt(now, 10), ""
	for _, h := range original {
		switch h.Key {
		case HeaderAttempts:
			if n, err := strconv.Atoi(string(h.Value)); err == nil {
				attempts += n
			}
		case HeaderFirstSeen:
			firstSeen = string(h.Value)
		case HeaderOrigin:
			origin = string(h.Value)
		}
		if !strings.HasPrefix(h.Key, HeaderPrefix) {
			headers = append(headers, h)
		}
	}
	add := func(key, value string) { headers = append(headers, kgo.RecordHeader{Key: key, Value: []byte(value)}) }
	add(HeaderApp, c.Env.owner())
	add(HeaderOperator, c.Env.Names[node])
	add(HeaderReason, reason.String())
	add(HeaderError, truncate(err.Error(), maxError))
	add(HeaderAttempts, strconv.Itoa(attempts))
	at := c.Time
	if r := c.Source; r != nil {
		at = r.Timestamp.UnixMilli()
		add(HeaderTopic, c.Env.ownersTopic(r.Topic))
		add(HeaderPartition, strconv.Itoa(int(r.Partition)))
		add(HeaderOffset, strconv.FormatInt(r.Offset, 10))
		if c.Env.Router != nil {
			add(HeaderRoute, c.failureSite(node).Encode())
		}
	}
	add(HeaderTime, strconv.FormatInt(at, 10))
	if !c.Window.IsZero() {
		add(HeaderWindow, c.Window.String())
	}
	var p *PanicError
	if errors.As(err, &p) {
		add(HeaderStack, truncate(string(p.Stack), maxStack))
	}
	add(HeaderFirstSeen, firstSeen)
	if origin != "" {
		add(HeaderOrigin, origin)
	}
	return headers
}

// truncate shortens text to maxLen bytes of valid UTF-8 plus an ellipsis.
func truncate(text string, maxLen int) string {
	if len(text) <= maxLen {
		return text
	}
	return strings.ToValidUTF8(text[:maxLen], "") + "..."
}

// RecordSize slightly overestimates the size in bytes of a batch that contains only this record.
func RecordSize(key, value []byte, headers []kgo.RecordHeader) int {
	size := len(key) + len(value) + 128
	for _, h := range headers {
		size += len(h.Key) + len(h.Value) + 6
	}
	return size
}

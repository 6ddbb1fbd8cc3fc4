package flow

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The headers of a dead letter. They begin with HeaderPrefix.
const (
	HeaderPrefix    = "weir.dlq."
	HeaderApp       = HeaderPrefix + "app"
	HeaderTopic     = HeaderPrefix + "topic" // of the record that failed; none for a result
	HeaderPartition = HeaderPrefix + "partition"
	HeaderOffset    = HeaderPrefix + "offset"
	HeaderTime      = HeaderPrefix + "timestamp" // the record's own, ms; of a result, its event time
	HeaderOperator  = HeaderPrefix + "operator"
	HeaderReason    = HeaderPrefix + "reason"
	HeaderError     = HeaderPrefix + "error"
	HeaderStack     = HeaderPrefix + "stack"      // of a panic
	HeaderAttempts  = HeaderPrefix + "attempts"   // those before a redrive included
	HeaderFirstSeen = HeaderPrefix + "first-seen" // ms
	HeaderWindow    = HeaderPrefix + "window"     // of a result: its window, if it has one
	HeaderRedriven  = HeaderPrefix + "redriven"   // of a record that was redriven: the dead letter that it was
	HeaderOrigin    = HeaderPrefix + "origin"     // of one that was redriven, the last: where it stood first, as PlaceOf says it
)

// Limits of what a dead letter says beside the record, in bytes.
const (
	maxError = 4 << 10
	maxStack = 16 << 10
)

// deadLetter writes the record as it was read, with what went wrong in headers.
// A result was not read: of it there is the key, as state encodes it. The
// letter's own timestamp is the time of the failure, not of the event: a broker
// must not delete it for the age of the event.
func (c *Context) deadLetter(topic string, node int32, why Reason, err error, attempts int) {
	t, terr := c.Task.Out.Topic(topic)
	if terr != nil {
		c.Fail(fmt.Errorf("dead-letter topic of operator %s: %w", c.Task.Names[node], terr))
		return
	}
	key, value, headers := c.RawKey, []byte(nil), c.Headers
	partition := c.Task.Partition % t.Partitions
	if r := c.Source; r != nil {
		key, value, headers = r.Key, r.Value, r.Headers
		partition = r.Partition % t.Partitions
	}
	now := c.Task.Now()
	letter := c.letterHeaders(headers, node, why, err, attempts, now)
	letter = c.fitRoute(t, key, value, letter)
	if refused := t.Refuses(key, value, letter, now, now); refused != nil {
		c.Fail(&RecordError{Operator: c.Task.Names[node], Where: c.Where(), Err: fmt.Errorf(
			"its dead letter %s (it became one because of: %w)", refused.Text, err)})
		return
	}
	c.Task.Letters[topic]++
	c.Task.Out.Send(t, partition, key, value, now, letter)
}

// letterHeaders are the record's own headers and those that say what went wrong.
// A record that was redriven brings its attempts and when it was first seen.
func (c *Context) letterHeaders(own []kgo.RecordHeader, node int32, why Reason, err error, attempts int, now int64) []kgo.RecordHeader {
	headers := make([]kgo.RecordHeader, 0, len(own)+12)
	firstSeen, origin := strconv.FormatInt(now, 10), ""
	for _, h := range own {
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
	add(HeaderApp, c.Task.App)
	add(HeaderOperator, c.Task.Names[node])
	add(HeaderReason, why.String())
	add(HeaderError, cut(err.Error(), maxError))
	add(HeaderAttempts, strconv.Itoa(attempts))
	at := c.Time
	if r := c.Source; r != nil {
		at = r.Timestamp.UnixMilli()
		add(HeaderTopic, r.Topic)
		add(HeaderPartition, strconv.Itoa(int(r.Partition)))
		add(HeaderOffset, strconv.FormatInt(r.Offset, 10))
		if c.Task.Router != nil {
			add(HeaderRoute, c.failureSite(node).Encode())
		}
	}
	add(HeaderTime, strconv.FormatInt(at, 10))
	if !c.Window.IsZero() {
		add(HeaderWindow, c.Window.String())
	}
	var p *PanicError
	if errors.As(err, &p) {
		add(HeaderStack, cut(string(p.Stack), maxStack))
	}
	add(HeaderFirstSeen, firstSeen)
	if origin != "" {
		add(HeaderOrigin, origin)
	}
	return headers
}

// cut shortens a text that is too long to be kept.
func cut(text string, most int) string {
	if len(text) <= most {
		return text
	}
	return strings.ToValidUTF8(text[:most], "") + "..."
}

// RecordSize is a little more than the bytes that a record takes, alone in its
// batch.
func RecordSize(key, value []byte, headers []kgo.RecordHeader) int {
	size := len(key) + len(value) + 128
	for _, h := range headers {
		size += len(h.Key) + len(h.Value) + 6
	}
	return size
}

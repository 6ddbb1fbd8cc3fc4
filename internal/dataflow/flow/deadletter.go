package flow

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/redact"
)

// Header keys of a dead letter. All begin with HeaderPrefix.
const (
	HeaderPrefix    = "weir.dlq."
	HeaderApp       = HeaderPrefix + "app"
	HeaderTopic     = HeaderPrefix + "topic" // source topic of the failed record; absent for a computed result; see HeaderOmitted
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
	maxBrief = 256 // of each, in a dead letter that would otherwise be too large
)

// A letter is a dead letter without its route.
type letter struct {
	topic, operator string
	partition       int32 // of the source
	key, value      []byte
	headers         []kgo.RecordHeader
	cause           error
}

// deadLetter writes the source record to a dead-letter topic, with the failure details in headers.
func (c *Context) deadLetter(topic string, node int32, reason Reason, err error, attempts int) {
	failure := c.failureAt(node)
	if b := c.Env.Backfill; b != nil {
		if c.recordFailure(node, failure, err); b.Deployed[int(node)] {
			return
		}
	}
	if c.Source == nil {
		failure = c.resultFailure(node)
	}
	if route := c.Route(); route != nil && failure != nil {
		route.continueIn(failure, node, err)
	}
	if loss, ok := errors.AsType[*Loss](err); ok && failure != nil {
		failure.Doubt, failure.Partly = cmp.Or(failure.Doubt, loss.doubt), loss.partly
	}
	if _, ok := errors.AsType[UpsertError](err); ok && failure != nil {
		failure.Reader = &Reader{Name: "sink " + c.Env.Names[node]}
	}
	l := c.newLetter(topic, c.Env.Names[node], reason, err, attempts)
	if failure != nil && (len(failure.Repeats) > 0 || failure.Result != nil) {
		c.holdLetter(l, *failure)
		return
	}
	c.sendLetter(l, failure)
}

// newLetter returns the dead letter of the current record. A computed result has no source record, so it gets its store key.
func (c *Context) newLetter(topic, operator string, reason Reason, err error, attempts int) letter {
	l := letter{topic: topic, operator: operator, partition: c.Env.Partition, key: c.RawKey, headers: c.Headers, cause: err}
	if r := c.Source; r != nil {
		l.partition, l.key, l.value, l.headers = r.Partition, r.Key, r.Value, r.Headers
	}
	l.headers = c.deadLetterHeaders(l.headers, operator, reason, err, attempts, c.Env.Now())
	return l
}

// sendLetter writes a dead letter. failure may be nil. The timestamp is the failure time rather than the event time, so that retention
// does not delete dead letters of old events early.
func (c *Context) sendLetter(l letter, failure *Failure) {
	t, err := c.Env.Out.Topic(l.topic)
	if err != nil {
		c.Fail(fmt.Errorf("dead-letter topic of operator %s: %w", l.operator, err))
		return
	}
	if !l.fits(t, WithBriefError(l.headers)) {
		if smaller, ok := l.withoutValue(c.Env.owner()); ok && smaller.fits(t, WithBriefError(smaller.headers)) {
			c.logRedrive("a dead letter has no room for the record's value, so it can be redriven only while the source topic keeps the "+
				"record; raise max.message.bytes of the dead-letter topic", t.Name)
			l = smaller
		}
	}
	if failure != nil {
		l.headers = c.withRoute(t, l, *failure)
	}
	if !l.fits(t, l.headers) {
		l.headers = WithBriefError(l.headers)
	}
	now := c.Env.Now()
	if rejection := t.CheckRecord(l.key, l.value, l.headers, now, now); rejection != nil {
		c.Fail(&RecordError{Operator: l.operator, Where: c.Where(), Err: fmt.Errorf(
			"dead letter %s%s (original error: %w)", rejection.Text, SizeRemedy(rejection, "restart the job"), l.cause)})
		return
	}
	c.Env.DeadLetters[l.topic]++
	c.Env.Out.Send(t, l.partition%t.Partitions, l.key, l.value, now, l.headers)
}

// SizeRemedy returns the advice that follows the text of a rejection for size, or "" for another one.
func SizeRemedy(rejection *RejectionError, then string) string {
	if rejection.Reason != TooLarge {
		return ""
	}
	return "; raise that limit, and " + then
}

// withRoute returns the headers of a letter with as much of its route as fits: a redrive that needs consent is better than a stopped job.
func (c *Context) withRoute(t *Topic, l letter, f Failure) []kgo.RecordHeader {
	headers := l.headersWith(f)
	switch {
	case l.fits(t, WithBriefError(headers)):
		return headers
	case f.Shapes != nil:
		f.Shapes = nil
		return c.withRoute(t, l, f)
	case f.Input != nil:
		return c.withRoute(t, l, f.withoutInput("the input of the failed operator exceeds max.message.bytes of topic "+t.Name))
	case l.fits(t, WithBriefError(l.headers)):
		c.Env.Log.Warn("dead letter is too large, so the header that records its path through the topology was omitted and a "+
			"redrive can find the failed operator only by its name, which may need --"+ForceFlag+"; raise max.message.bytes of "+
			"the dead-letter topic", "topic", t.Name, "record", c.Where())
	}
	return l.headers
}

func (l letter) headersWith(f Failure) []kgo.RecordHeader {
	at := slices.IndexFunc(l.headers, func(h kgo.RecordHeader) bool { return h.Key == HeaderTime })
	return slices.Insert(slices.Clone(l.headers), at, kgo.RecordHeader{Key: HeaderRoute, Value: []byte(f.Encode())})
}

func (l letter) fits(t *Topic, headers []kgo.RecordHeader) bool {
	return t.MaxBytes <= 0 || RecordSize(l.key, l.value, headers) <= int(t.MaxBytes)
}

// WithBriefError returns a copy of headers with only the start of the error and the stack trace, which a redrive does not need.
func WithBriefError(headers []kgo.RecordHeader) []kgo.RecordHeader {
	headers = slices.Clone(headers)
	for i, h := range headers {
		if h.Key == HeaderError || h.Key == HeaderStack {
			headers[i].Value = []byte(truncate(string(h.Value), maxBrief))
		}
	}
	return headers
}

// deadLetterHeaders returns the record's headers plus the failure details. A redriven record keeps its attempt count
// and first-seen time.
func (c *Context) deadLetterHeaders(
	original []kgo.RecordHeader, operator string, reason Reason, err error, attempts int, now int64,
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
	add(HeaderOperator, operator)
	add(HeaderReason, reason.String())
	add(HeaderError, truncate(redact.Full(err), maxError))
	add(HeaderAttempts, strconv.Itoa(attempts))
	at := c.Time
	if r := c.Source; r != nil {
		at = r.Timestamp.UnixMilli()
		add(HeaderTopic, c.Env.ownersTopic(r.Topic))
		add(HeaderPartition, strconv.Itoa(int(r.Partition)))
		add(HeaderOffset, strconv.FormatInt(r.Offset, 10))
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

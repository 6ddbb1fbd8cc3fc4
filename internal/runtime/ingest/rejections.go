package ingest

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/redact"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// DestinationHeader is the header of a dead letter that names the topic for which the record was meant.
const DestinationHeader = flow.HeaderPrefix + "destination"

// maxErrorHeader is the maximum size of a dead letter's error text, in bytes.
const maxErrorHeader = 4 << 10

// Reasons for a rejection, besides those of flow.Reason.
const (
	reasonNoTopic = "no_topic"
	reasonInvalid = "invalid"
)

// reasons lists all values of Rejection.Reason.
var reasons = []string{
	flow.Undecodable.String(), flow.TooLarge.String(), flow.NullKey.String(), flow.Future.String(), flow.Past.String(),
	reasonNoTopic, reasonInvalid,
}

// A Rejection says why a record is handed to the error policy.
type Rejection struct {
	Reason string // for metrics and dead letters
	Err    error  // names the record
}

type causeKey struct{}

// MarkRejected notes in r that the source could not convert its message.
func MarkRejected(r *kgo.Record, cause error) {
	r.Context = context.WithValue(context.Background(), causeKey{}, cause)
}

// markedCause returns the error that was passed to MarkRejected, or nil.
func markedCause(r *kgo.Record) (cause error) {
	if r.Context != nil {
		cause, _ = r.Context.Value(causeKey{}).(error)
	}
	return cause
}

// brokerReason returns the reason for an error that the content of a record causes, and "" for other errors.
func brokerReason(err error) string {
	switch {
	case errors.Is(err, kerr.MessageTooLarge), errors.Is(err, kerr.RecordListTooLarge):
		return flow.TooLarge.String()
	case errors.Is(err, kerr.InvalidRecord), errors.Is(err, kerr.InvalidTimestamp):
		return reasonInvalid
	}
	return ""
}

// convertError names a record that its source has rejected.
func (c *Config) convertError(r *kgo.Record, cause error) error {
	return fmt.Errorf("the source cannot convert %s: %w", c.Terms.Record(r), redact.Data(cause))
}

// writeError names a record that cannot be written.
func (c *Config) writeError(r *kgo.Record, cause error) error {
	advice := c.remedy(cause)
	if c.awaitsSizeRemedy(cause) {
		advice = c.SizeRemedy(r)
	}
	return fmt.Errorf("%s cannot be written to topic %.249s: %w%s", c.Terms.Record(r), r.Topic, cause, advice)
}

func (c *Config) awaitsSizeRemedy(err error) bool {
	return c.SizeRemedy != nil && brokerReason(err) == flow.TooLarge.String()
}

func (c *Config) remedy(err error) string {
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return fmt.Sprintf("; %s needs the Write ACL on every %s", c.Terms.Subject, c.Terms.Destination)
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return "; create the topic"
	case errors.Is(err, kerr.MessageTooLarge):
		return "; check the topic's max.message.bytes, the client's batch and request size limits, and the DescribeConfigs ACL"
	}
	return ""
}

// limitError is a rejection that a topic's limits predict. It matches the error that the broker would return.
type limitError struct{ *flow.RejectionError }

func (e limitError) Unwrap() error {
	switch e.Reason {
	case flow.TooLarge:
		return kerr.MessageTooLarge
	case flow.NullKey:
		return kerr.InvalidRecord
	}
	return kerr.InvalidTimestamp
}

// checkLimits returns why a topic would certainly reject r, or nil. The client and the broker decide the doubtful cases.
func checkLimits(t *flow.Topic, r *kgo.Record, now int64) *flow.RejectionError {
	at := now
	if !r.Timestamp.IsZero() {
		at = r.Timestamp.UnixMilli()
	}
	rejection := t.CheckRecord(r.Key, r.Value, r.Headers, at, now)
	if rejection == nil || rejection.Reason != flow.TooLarge {
		return rejection
	}
	content := len(r.Key) + len(r.Value) // CheckRecord overestimates the framing
	for _, h := range r.Headers {
		content += len(h.Key) + len(h.Value)
	}
	if content < int(t.MaxBytes) {
		return nil
	}
	return rejection
}

// findRejections sets b.Rejected to the records that are known to be unacceptable. One of them would fail the whole transaction.
func (p *Producer) findRejections(ctx context.Context, b *Batch) error {
	cfg := p.kafka.cfg
	unusable, err := p.kafka.loadDestinations(ctx, b.Records)
	if err != nil {
		return err
	}
	b.Rejected = map[int]Rejection{}
	var t *flow.Topic
	applied, now := map[*flow.Topic]bool{}, time.Now().UnixMilli()
	for i, r := range b.Records {
		if t == nil || t.Name != r.Topic {
			t = p.kafka.destination(r.Topic)
		}
		switch cause := markedCause(r); {
		case cause != nil:
			b.Rejected[i] = Rejection{flow.Undecodable.String(), cfg.convertError(r, cause)}
		case b.refused[i] != nil:
			b.Rejected[i] = Rejection{brokerReason(b.refused[i]), cfg.writeError(r, b.refused[i])}
		case r.Topic == p.id.Name:
			b.Rejected[i] = Rejection{reasonInvalid, cfg.writeError(r, errors.New("it is the "+cfg.Terms.PositionTopic))}
		case t == nil && isNoTopic(unusable[r.Topic]):
			b.Rejected[i] = Rejection{reasonNoTopic, cfg.writeError(r, unusable[r.Topic])}
		case t == nil: // a missing ACL or a transient error, neither of which is the record's fault
			return cfg.writeError(r, unusable[r.Topic])
		default:
			if err := p.kafka.checkPartition(ctx, r); err != nil {
				return err
			}
			if rejection := checkLimits(t, r, now); rejection != nil {
				b.Rejected[i], applied[t] = Rejection{rejection.Reason.String(), cfg.writeError(r, limitError{rejection})}, true
			}
		}
	}
	for t := range applied { // no record is dropped because of a limit that has been raised
		if err := p.kafka.confirmLimits(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

// deadLetter returns the dead letter of a record. Its timestamp is the failure time, so that retention does not delete it early. It
// names no source topic, because a redrive needs a partition. It always has the value, which the source may delete after the commit.
func (c *Config) deadLetter(r *kgo.Record, rejection Rejection, maxBytes int32) kgo.Record {
	now := time.Now()
	letter := kgo.Record{Topic: c.Policy.Topic, Key: r.Key, Value: r.Value, Timestamp: now}
	for _, h := range r.Headers {
		if !strings.HasPrefix(h.Key, flow.HeaderPrefix) {
			letter.Headers = append(letter.Headers, h)
		}
	}
	text, at := rejection.Err.Error(), r.Timestamp
	if len(text) > maxErrorHeader {
		text = strings.ToValidUTF8(text[:maxErrorHeader], "") + "..."
	}
	if at.IsZero() {
		at = now
	}
	for _, h := range [][2]string{
		{flow.HeaderApp, c.App}, {flow.HeaderOperator, "ingest"}, {flow.HeaderReason, rejection.Reason}, {flow.HeaderError, text},
		{flow.HeaderAttempts, "1"}, {DestinationHeader, r.Topic}, {flow.HeaderTime, strconv.FormatInt(at.UnixMilli(), 10)},
		{flow.HeaderFirstSeen, strconv.FormatInt(now.UnixMilli(), 10)},
	} {
		letter.Headers = append(letter.Headers, kgo.RecordHeader{Key: h[0], Value: []byte(h[1])})
	}
	if flow.RecordSize(letter.Key, letter.Value, letter.Headers) > int(maxBytes) {
		letter.Headers = flow.WithBriefError(letter.Headers)
	}
	return letter
}

// deadLetterError explains why a dead letter cannot be written.
func (c *Config) deadLetterError(letter *kgo.Record, rejection Rejection, cause error) error {
	advice := c.remedy(cause)
	if brokerReason(cause) == flow.TooLarge.String() {
		advice = fmt.Sprintf("; the source still has the record; raise max.message.bytes of that topic, and any size limit of the client, "+
			"to at least %d, and restart", flow.RecordSize(letter.Key, letter.Value, letter.Headers))
	}
	return fmt.Errorf("cannot write a dead letter to topic %s: %w%s (original error: %v)", c.Policy.Topic, cause, advice,
		redact.Text(rejection.Err))
}

// errIsolated ends the session in which a batch's suspects were tried, because that transaction must be aborted.
var errIsolated = errors.New("identified the records that Kafka rejects; writing the batch again")

// isolate finds out which of b's suspects Kafka rejects. A broker rejects a whole record batch and the client then fails the
// partition's later records too, so the errors of an ordinary attempt do not tell. It needs an open transaction.
func (p *Producer) isolate(ctx context.Context, b *Batch) error {
	before := len(b.refused)
	if err := p.bisect(ctx, b, b.suspects); err != nil {
		return err
	}
	b.suspects, b.unexplained = nil, len(b.refused) == before
	return errIsolated
}

// bisect produces the records with the given indexes, and then each half of those that failed.
func (p *Producer) bisect(ctx context.Context, b *Batch, indexes []int) error {
	var records []*kgo.Record
	indexOf := map[*kgo.Record]int{}
	for _, i := range indexes {
		if _, known := b.Rejected[i]; !known {
			r := new(outgoing(b.Records[i]))
			records, indexOf[r] = append(records, r), i
		}
	}
	if len(records) == 0 || p.kafka.cfg.Policy.Action == flow.Stop && len(b.refused) > 0 {
		return nil
	}
	results, err := write(ctx, p.client.Client, records)
	if err != nil {
		return err
	}
	var failed []int
	for _, result := range results {
		switch i := indexOf[result.Record]; {
		case result.Err == nil:
		case brokerReason(result.Err) == "":
			return p.kafka.cfg.writeError(result.Record, result.Err)
		case len(records) == 1:
			b.refuse(i, result.Err)
		default:
			failed = append(failed, i)
		}
	}
	if err := p.bisect(ctx, b, failed[:len(failed)/2]); err != nil {
		return err
	}
	return p.bisect(ctx, b, failed[len(failed)/2:])
}

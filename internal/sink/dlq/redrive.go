package dlq

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// RedriveError reports why a dead letter cannot be redriven.
type RedriveError struct {
	ID  ID
	Why string
}

func (e *RedriveError) Error() string { return fmt.Sprintf("dead letter %v %s", e.ID, e.Why) }

// Redrive returns the record that sends a dead letter back to its source partition, with headers that preserve its
// failure history. It returns a *RedriveError if that is impossible.
func (t *Topic) Redrive(l *Letter) (*kgo.Record, error) {
	if l.Origin == nil {
		return nil, &RedriveError{l.ID, fmt.Sprintf("is a result of operator %s and has no source topic to redrive to",
			l.Operator)}
	}
	to, err := t.catalog.Topic(l.Origin.Topic)
	switch {
	case errors.Is(err, flow.ErrNoTopic):
		return nil, &RedriveError{l.ID, fmt.Sprintf("came from topic %s, which no longer exists", l.Origin.Topic)}
	case err != nil:
		return nil, err
	case l.Origin.Partition >= to.Partitions:
		return nil, &RedriveError{l.ID, fmt.Sprintf("came from partition %d of topic %s, which now has only %d partitions",
			l.Origin.Partition, to.Name, to.Partitions)}
	}
	first := cmp.Or(l.First, flow.PlaceOf(l.Origin.Topic, l.Origin.Partition, l.Origin.Offset, l.Origin.Time.UnixMilli()))
	headers := slices.Clone(l.Headers)
	if l.App != "" {
		route := cmp.Or(l.Route, flow.FailureSite{App: l.App, Operator: l.Operator}.Encode())
		headers = append(headers, kgo.RecordHeader{Key: flow.HeaderRoute, Value: []byte(route)})
	}
	headers = append(headers,
		kgo.RecordHeader{Key: flow.HeaderAttempts, Value: []byte(strconv.Itoa(l.Attempts))},
		kgo.RecordHeader{Key: flow.HeaderFirstSeen, Value: []byte(strconv.FormatInt(l.FirstSeen.UnixMilli(), 10))},
		kgo.RecordHeader{Key: flow.HeaderRedriven, Value: []byte(fmt.Sprintf("%s %v", t.Name, l.ID))},
		kgo.RecordHeader{Key: flow.HeaderOrigin, Value: []byte(first)}) // readers expect this header last
	r := &kgo.Record{
		Topic: l.Origin.Topic, Partition: l.Origin.Partition, Key: l.Key, Value: l.Value, Headers: headers, Timestamp: l.Origin.Time,
	}
	if rejected := to.CheckRecord(r.Key, r.Value, r.Headers, r.Timestamp.UnixMilli(), time.Now().UnixMilli()); rejected != nil {
		return nil, &RedriveError{l.ID, rejected.Text}
	}
	return r, nil
}

// CheckLimits returns an error if the record exceeds the limits of the dead-letter topic.
func (a *Actor) CheckLimits(letter *kgo.Record) error {
	t, err := a.catalog.Topic(a.Name)
	if err != nil {
		return err
	}
	now := time.Now().UnixMilli()
	if rejected := t.CheckRecord(letter.Key, letter.Value, letter.Headers, now, now); rejected != nil {
		return fmt.Errorf("the dead letter %s", rejected.Text)
	}
	return nil
}

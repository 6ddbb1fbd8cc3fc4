package dlq

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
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
	r := l.Record(t.Name)
	rejected := to.CheckRecord(r.Key, r.Value, r.Headers, r.Timestamp.UnixMilli(), time.Now().UnixMilli())
	if rejected == nil {
		return r, nil
	}
	f, _ := flow.ParseFailure([]byte(l.Route)) // an invalid route has no input
	switch {
	case f.Input == nil || rejected.Reason != flow.TooLarge:
		return nil, &RedriveError{l.ID, rejected.Text}
	case !f.Forced:
		return nil, &RedriveError{l.ID, rejected.Text + "; --" + flow.ForceFlag + " leaves out the saved input of its operator"}
	}
	smaller := *l
	f.Input = nil
	smaller.Route = f.Encode()
	return t.Redrive(&smaller)
}

var generatedName = regexp.MustCompile(`-\d+$`)

// Doubt returns the reason why a redrive may repeat an effect, as far as the dead letter shows it, or "". The job knows more, and returns
// a record with a doubt as a dead letter that shows it.
func (l *Letter) Doubt() string {
	f, err := flow.ParseFailure([]byte(l.route()))
	switch {
	case l.App == "" || l.Origin == nil:
		return ""
	case err != nil:
		return "its route is invalid, so every branch would receive the record again"
	case f.Doubt != "":
		return f.Doubt
	case f.Input != nil && f.Digest != flow.Digest(l.Key, l.Value):
		return "it was edited, so the stateful operators upstream of " + l.Operator + " would apply the record again"
	case l.Route == "" && generatedName.MatchString(l.Operator) && !strings.Contains(l.Origin.Topic, l.Operator):
		return "it has no route, and the name " + l.Operator + " may belong to another operator by now"
	}
	return ""
}

// Force makes the job process the redriven record even if that may repeat an effect.
func (l *Letter) Force() {
	if f, err := flow.ParseFailure([]byte(l.route())); err == nil {
		f.Forced, f.ForcedMs = true, max(f.ForcedMs, time.Now().UnixMilli())
		l.Route = f.Encode()
	}
}

func (l *Letter) route() string {
	return cmp.Or(l.Route, flow.FailureSite{App: l.App, Operator: l.Operator}.Encode())
}

// Record returns the record that redrives a dead letter of the topic dlq. The dead letter must have an origin.
func (l *Letter) Record(dlq string) *kgo.Record {
	first := cmp.Or(l.First, flow.PlaceOf(l.Origin.Topic, l.Origin.Partition, l.Origin.Offset, l.Origin.Time.UnixMilli()))
	headers := slices.Clone(l.Headers)
	if l.App != "" {
		headers = append(headers, kgo.RecordHeader{Key: flow.HeaderRoute, Value: []byte(l.route())})
	}
	headers = append(headers,
		kgo.RecordHeader{Key: flow.HeaderAttempts, Value: []byte(strconv.Itoa(l.Attempts))},
		kgo.RecordHeader{Key: flow.HeaderFirstSeen, Value: []byte(strconv.FormatInt(l.FirstSeen.UnixMilli(), 10))},
		kgo.RecordHeader{Key: flow.HeaderRedriven, Value: []byte(fmt.Sprintf("%s %v", dlq, l.ID))},
		kgo.RecordHeader{Key: flow.HeaderOrigin, Value: []byte(first)}) // readers expect this header last
	return &kgo.Record{
		Topic: l.Origin.Topic, Partition: l.Origin.Partition, Key: l.Key, Value: l.Value, Headers: headers, Timestamp: l.Origin.Time,
	}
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

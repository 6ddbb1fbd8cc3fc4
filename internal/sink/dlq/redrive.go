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

// Redrive returns the record that sends a dead letter to the task that now has its key, with headers that preserve its
// failure history. It returns a *RedriveError if that is impossible. RedriveAll also checks what the record would affect.
func (t *Topic) Redrive(l *Letter) (*kgo.Record, error) {
	if l.Destination() == "" {
		return nil, &RedriveError{l.ID, fmt.Sprintf("is a result of operator %s and has no source topic to redrive to",
			l.Operator)}
	}
	if l.LacksValue() {
		return nil, l.missingValue("that value was not read from " + l.Origin.String())
	}
	r, f := l.Record(t.Name), l.Failure()
	to, err := t.catalog.Topic(r.Topic)
	switch {
	case errors.Is(err, flow.ErrNoTopic):
		return nil, &RedriveError{l.ID, fmt.Sprintf("came from topic %s, which no longer exists", r.Topic)}
	case err != nil:
		return nil, err
	case l.App == "" && r.Partition >= to.Partitions: // no job would check another partition
		return nil, &RedriveError{l.ID, fmt.Sprintf("came from partition %d of topic %s, which now has only %d partitions",
			r.Partition, to.Name, to.Partitions)}
	case l.IsResult() && to.Keyed:
		return nil, &RedriveError{l.ID, fmt.Sprintf("is a result of operator %s, and its task reads topic %s, which is compacted and "+
			"cannot carry it; apply its value by hand, and purge it", l.Operator, to.Name)}
	}
	r.Partition = f.PartitionFor(r.Key, r.Partition, to.Partitions)
	rejected := to.CheckRecord(r.Key, r.Value, r.Headers, r.Timestamp.UnixMilli(), time.Now().UnixMilli())
	if rejected == nil {
		return r, nil
	}
	switch {
	case f.Input == nil || l.IsResult() || rejected.Reason != flow.TooLarge:
		return nil, &RedriveError{l.ID, rejected.Text + flow.SizeRemedy(rejected, "run the command again")}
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
	case l.App == "" || l.Destination() == "":
		return ""
	case err != nil:
		return "its route is invalid, so every branch would receive the record again"
	case f.Doubt != "" || l.IsResult():
		return f.Doubt
	case f.Input != nil && !l.LacksValue() && f.Digest != flow.Digest(l.Key, l.Value):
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

// Failure returns the parsed route, or zero if that is invalid.
func (l *Letter) Failure() flow.Failure {
	f, err := flow.ParseFailure([]byte(l.route()))
	if err != nil {
		return flow.Failure{}
	}
	return f
}

// setRow tells the job whether the record's key has a later one.
func (l *Letter) setRow(state flow.RowState) {
	if f := l.Failure(); f.App != "" && f.Row != state {
		f.Row = state
		l.Route = f.Encode()
	}
}

// IsResult reports whether an operator has computed the record, and Value is the saved input of the one that failed.
func (l *Letter) IsResult() bool {
	if l.Origin != nil {
		return false
	}
	f := l.Failure()
	return f.Result != nil && f.Input != nil
}

// Destination returns the topic through which the dead letter is redriven, or "" if it has none.
func (l *Letter) Destination() string {
	switch {
	case l.Origin != nil:
		return l.Origin.Topic
	case l.IsResult():
		return l.Failure().Result.Topic
	}
	return ""
}

// Record returns the record that redrives a dead letter of the topic dlq, for the partition in which it failed. The dead letter must
// have a Destination.
func (l *Letter) Record(dlq string) *kgo.Record {
	r, route, first := &kgo.Record{Topic: l.Destination()}, l.route(), ""
	if o := l.Origin; o != nil {
		r.Partition, r.Timestamp = o.Partition, o.Time
		r.Key, r.Value, r.Headers = l.Key, l.Value, slices.Clone(l.Headers)
		first = cmp.Or(l.First, flow.PlaceOf(o.Topic, o.Partition, o.Offset, o.Time.UnixMilli()))
	} else {
		f := l.Failure()
		r.Partition, r.Timestamp = f.Partition, time.UnixMilli(min(f.Input.Time, time.Now().UnixMilli()))
		route, r.Headers = f.Carrier(l.Value, l.Headers)
		first = flow.PlaceOf(r.Topic, f.Partition, -1, f.Input.Time)
	}
	if l.App != "" {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: flow.HeaderRoute, Value: []byte(route)})
	}
	r.Headers = append(r.Headers,
		kgo.RecordHeader{Key: flow.HeaderAttempts, Value: []byte(strconv.Itoa(l.Attempts))},
		kgo.RecordHeader{Key: flow.HeaderFirstSeen, Value: []byte(strconv.FormatInt(l.FirstSeen.UnixMilli(), 10))},
		kgo.RecordHeader{Key: flow.HeaderRedriven, Value: []byte(fmt.Sprintf("%s %v", dlq, l.ID))},
		kgo.RecordHeader{Key: flow.HeaderOrigin, Value: []byte(first)}) // readers expect this header last
	return r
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

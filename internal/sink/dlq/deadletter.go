package dlq

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// CorrelationHeader is the header of the correlation id.
const CorrelationHeader = flow.CorrelationHeader

// Headers that this package adds.
const (
	markHeader    = flow.HeaderPrefix + "mark"    // on a mark: the status
	offsetsHeader = flow.HeaderPrefix + "offsets" // on a mark: the closed offsets, such as "3,7-9"
	editedHeader  = flow.HeaderPrefix + "edited"  // on a dead letter: edit time in Unix ms
)

// Statuses of closed dead letters.
const (
	Redriven = "redriven"
	Purged   = "purged"
	Replaced = "replaced"
)

// ID is the partition and offset of a dead letter.
type ID struct {
	Partition int32
	Offset    int64
}

// String formats the ID as partition:offset, such as 0:17.
func (id ID) String() string { return fmt.Sprintf("%d:%d", id.Partition, id.Offset) }

// ParseID parses an ID in the form partition:offset.
func ParseID(text string) (ID, error) {
	p, o, ok := strings.Cut(text, ":")
	partition, perr := strconv.ParseInt(p, 10, 32)
	offset, oerr := strconv.ParseInt(o, 10, 64)
	if !ok || perr != nil || oerr != nil || partition < 0 || offset < 0 {
		return ID{}, fmt.Errorf("invalid dead letter ID %q: expected partition:offset, such as 0:17", text)
	}
	return ID{int32(partition), offset}, nil
}

// Letter is a dead letter: a failed record and the details of its failure.
type Letter struct {
	ID        ID
	App       string
	Operator  string
	Reason    string
	Error     string
	Stack     string
	Window    string
	Attempts  int
	FirstSeen time.Time
	Edited    time.Time // zero if never edited
	Status    string    // empty while it is open
	// Origin is the source position of the record. It is nil if an operator computed the record.
	Origin *Origin
	// First is the original position of a record that has been redriven before, and otherwise empty.
	First string
	// Route is the value of flow.HeaderRoute, or empty.
	Route string
	// Omitted is nil unless the value did not fit into the dead letter; see Topic.LoadValue.
	Omitted *flow.Omission `json:",omitempty"`

	Key, Value []byte
	Headers    []kgo.RecordHeader // the original record's headers
}

// Origin is the topic, partition, offset and timestamp of a source record.
type Origin struct {
	Topic     string
	Partition int32
	Offset    int64
	Time      time.Time
}

// MarshalJSON implements json.Marshaler. RFC 3339 cannot express an out-of-range timestamp, which may be why the record failed. Time is
// then null, and Timestamp has the number.
func (o Origin) MarshalJSON() ([]byte, error) {
	type fields Origin
	if year := o.Time.Year(); 0 <= year && year <= 9999 {
		return json.Marshal(fields(o))
	}
	return json.Marshal(struct {
		fields
		Time      *time.Time
		Timestamp int64
	}{fields: fields(o), Timestamp: o.Time.UnixMilli()})
}

// String formats the origin for messages. It accepts a nil receiver.
func (o *Origin) String() string {
	if o == nil {
		return "a result"
	}
	return fmt.Sprintf("%s %d:%d", o.Topic, o.Partition, o.Offset)
}

// Correlation is the record's correlation id, empty if it has none.
func (l *Letter) Correlation() string {
	for i := len(l.Headers) - 1; i >= 0; i-- {
		if l.Headers[i].Key == CorrelationHeader {
			return string(l.Headers[i].Value)
		}
	}
	return ""
}

// Parse decodes a dead letter. It tolerates missing or invalid headers, because other producers may write to the topic.
func Parse(r *kgo.Record) *Letter {
	l := &Letter{ID: ID{r.Partition, r.Offset}, Key: r.Key, Value: r.Value, FirstSeen: r.Timestamp}
	var from Origin
	number := func(h kgo.RecordHeader) int64 {
		n, _ := strconv.ParseInt(string(h.Value), 10, 64)
		return n
	}
	for _, h := range r.Headers {
		switch h.Key {
		case flow.HeaderApp:
			l.App = string(h.Value)
		case flow.HeaderOperator:
			l.Operator = string(h.Value)
		case flow.HeaderReason:
			l.Reason = string(h.Value)
		case flow.HeaderError:
			l.Error = string(h.Value)
		case flow.HeaderStack:
			l.Stack = string(h.Value)
		case flow.HeaderWindow:
			l.Window = string(h.Value)
		case flow.HeaderAttempts:
			l.Attempts = int(number(h))
		case flow.HeaderFirstSeen:
			l.FirstSeen = time.UnixMilli(number(h)).UTC()
		case flow.HeaderTopic:
			from.Topic = string(h.Value)
		case flow.HeaderPartition:
			from.Partition = int32(number(h))
		case flow.HeaderOffset:
			from.Offset = number(h)
		case flow.HeaderTime:
			from.Time = time.UnixMilli(number(h)).UTC()
		case flow.HeaderOrigin:
			l.First = string(h.Value)
		case flow.HeaderRoute:
			l.Route = string(h.Value)
		case flow.HeaderOmitted:
			l.Omitted = flow.ParseOmission(h.Value)
		case editedHeader:
			l.Edited = time.UnixMilli(number(h)).UTC()
		default:
			l.Headers = append(l.Headers, h)
		}
	}
	if l.LacksValue() && l.Omitted.Topic != "" {
		from.Topic = l.Omitted.Topic
	} else {
		l.Omitted = nil
	}
	if from.Topic != "" {
		l.Origin = &from
	}
	return l
}

// header returns the value of a record's header.
func header(r *kgo.Record, key string) (string, bool) {
	for _, h := range r.Headers {
		if h.Key == key {
			return string(h.Value), true
		}
	}
	return "", false
}

// rangesOf writes offsets, which come in order, as ranges: "3,7-9".
func rangesOf(offsets []int64) string {
	var parts []string
	for i := 0; i < len(offsets); {
		j := i
		for j+1 < len(offsets) && offsets[j+1] == offsets[j]+1 {
			j++
		}
		part := strconv.FormatInt(offsets[i], 10)
		if j > i {
			part += "-" + strconv.FormatInt(offsets[j], 10)
		}
		parts = append(parts, part)
		i = j + 1
	}
	return strings.Join(parts, ",")
}

// A span is a range of offsets, both ends included.
type span struct{ from, to int64 }

func parseRanges(text string) (list []span) {
	for part := range strings.SplitSeq(text, ",") {
		a, b, isRange := strings.Cut(part, "-")
		from, err := strconv.ParseInt(a, 10, 64)
		to := from
		if isRange && err == nil {
			to, err = strconv.ParseInt(b, 10, 64)
		}
		if err == nil && to >= from {
			list = append(list, span{from, to})
		}
	}
	return list
}

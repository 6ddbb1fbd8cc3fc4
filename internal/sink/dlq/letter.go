// Package dlq reads dead-letter topics and acts on what is in them: it edits,
// redrives and purges dead letters, each in a transaction, so that nothing is
// done twice however often it is asked for or interrupted.
//
// A dead-letter topic holds letters and marks. A mark closes letters that stand
// before it in its partition: it says that they were redriven, purged, or
// replaced by an edited one. What is not closed is open.
package dlq

import (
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
	markHeader    = flow.HeaderPrefix + "mark"    // of a mark: what happened
	offsetsHeader = flow.HeaderPrefix + "offsets" // of a mark: what it closes, as "3,7-9"
	editedHeader  = flow.HeaderPrefix + "edited"  // of a letter: when it was edited, ms
)

// What happened to closed letters.
const (
	Redriven = "redriven"
	Purged   = "purged"
	Replaced = "replaced"
)

// An ID is where a letter stands in its topic.
type ID struct {
	Partition int32
	Offset    int64
}

// String is the ID as users write it: 0:17.
func (id ID) String() string { return fmt.Sprintf("%d:%d", id.Partition, id.Offset) }

// ParseID reads what String wrote.
func ParseID(text string) (ID, error) {
	p, o, ok := strings.Cut(text, ":")
	partition, perr := strconv.ParseInt(p, 10, 32)
	offset, oerr := strconv.ParseInt(o, 10, 64)
	if !ok || perr != nil || oerr != nil || partition < 0 || offset < 0 {
		return ID{}, fmt.Errorf("%q is not the id of a dead letter, which is partition:offset, as 0:17", text)
	}
	return ID{int32(partition), offset}, nil
}

// A Letter is a dead letter.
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
	Edited    time.Time // zero if it was not
	Status    string    // empty while it is open
	// Origin is where the record came from; nil for a result, which came from no
	// topic.
	Origin *Origin
	// First is where the record stood first, if it was redriven before; else it is empty.
	First string
	// Route is the value of flow.HeaderRoute; it is empty if the letter has none.
	Route string

	Key, Value []byte
	Headers    []kgo.RecordHeader // of the record itself
}

// An Origin is a record's place and time.
type Origin struct {
	Topic     string
	Partition int32
	Offset    int64
	Time      time.Time
}

// String says it as messages do.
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

// parse reads a letter. What is missing or unreadable in its headers is left
// empty: others may write to the topic too.
func parse(r *kgo.Record) *Letter {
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
		case editedHeader:
			l.Edited = time.UnixMilli(number(h)).UTC()
		default:
			l.Headers = append(l.Headers, h)
		}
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

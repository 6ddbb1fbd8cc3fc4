package flow

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A Naming is how an operator names what it calls others for: the same in every attempt, and different for all else. What a
// name is made of never changes: who was called before an update of Weir must know the name after it.
type Naming struct {
	Operator string            // the user's name of the operator; empty if it has none
	Numbers  map[string]int    // of operators without a name: which of the calls it is for what comes from a topic, or a store of windows
	IDs      map[string]string // by topic: the header that holds each record's id
	Unnamed  string            // why there are no names; empty if there are
}

// A MisuseError is a mistake in a topology that shows only when a function runs. Nothing is wrong with the record, so that no
// policy applies to it.
type MisuseError struct{ Text string }

func (e *MisuseError) Error() string { return e.Text }

// FinalsOf is what stands for a store of windows where others have a topic: no topic is called so.
func FinalsOf(store string) string { return "/" + store }

// Name is the name of the record at hand.
func (c *Context) Name(n *Naming) (string, error) {
	if n.Unnamed != "" {
		return "", unnamed(n.Unnamed)
	}
	var from, what string
	switch r := c.Source; {
	case r != nil:
		from, what = r.Topic, idOf(r, n.IDs[r.Topic])
	case c.Maker > 0:
		from = FinalsOf(c.Task.Names[c.Maker])
		what = fmt.Sprintf("%q %d %d", c.Row, c.Window.StartMs(), c.Window.EndMs())
	default:
		return "", unnamed("a timer may ring at another time, or not at all, after a crash")
	}
	text := fmt.Appendf(nil, "%q %q %d %q %q %d", c.Task.App, n.Operator, n.Numbers[from], from, what, c.Part)
	return uuid.NewHash(sha256.New(), uuid.Nil, text, 8).String(), nil
}

func unnamed(why string) error {
	return &MisuseError{"there is no idempotency key: " + why + "; put Repartition in front of the call: only what is committed gets " +
		"through its topic, where each record has a place of its own"}
}

// idOf is what tells a record from all others of its topic: its id, if it has one in that header, or the place where it stood
// first.
func idOf(r *kgo.Record, header string) string {
	for i := len(r.Headers) - 1; i >= 0 && header != ""; i-- {
		if h := r.Headers[i]; h.Key == header && len(h.Value) > 0 {
			return fmt.Sprintf("id %x", h.Value)
		}
	}
	if n := len(r.Headers) - 1; n >= 0 && r.Headers[n].Key == HeaderOrigin {
		if at := string(r.Headers[n].Value); strings.HasPrefix(at, partitionOf(r.Topic, r.Partition)) {
			return at
		}
	}
	return PlaceOf(r.Topic, r.Partition, r.Offset, r.Timestamp.UnixMilli())
}

// PlaceOf says where a record stands. Its time tells it from one that had its offset before the topic was made anew, or lost
// its end.
func PlaceOf(topic string, partition int32, offset, ms int64) string {
	return fmt.Sprintf("%s%d %d", partitionOf(topic, partition), offset, ms)
}

func partitionOf(topic string, partition int32) string {
	return fmt.Sprintf("%s %d:", topic, partition)
}

// Own are a record's headers without its first position and its redrive route: what is made of the record is another one.
func Own(headers []kgo.RecordHeader) []kgo.RecordHeader {
	if n := len(headers) - 1; n >= 0 && headers[n].Key == HeaderOrigin {
		return withoutRoute(headers[:n:n])
	}
	return headers
}

// PartOf is the part that the i-th of several results is of what they were made of, itself a part.
func PartOf(part uint64, i int) uint64 { return part*0x9E3779B97F4A7C15 + uint64(i) + 1 }

package route

import (
	"errors"
	"fmt"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/window"
)

// Path is where instances ask each other. It ends in the version of the messages: one that gets a field which a reader must not
// overlook gets another path.
const Path = "/instances/v1/answer"

// contentType is that of messages between instances.
const contentType = "application/vnd.weir.query"

// A question is asked of one partition. Instances of other releases read the tags of all messages, so they must not change.
type question struct {
	App       string        `msgpack:"App"` // who is asked: addresses are given to others when an instance has gone
	Instance  string        `msgpack:"Instance"`
	Partition int32         `msgpack:"Partition"`
	Request   query.Request `msgpack:"Request"`
}

// A reply is an answer, or why there is none.
type reply struct {
	Rows      []row   `msgpack:"Rows"`
	Next      []byte  `msgpack:"Next"`
	AsOf      int64   `msgpack:"AsOf"` // µs since the epoch
	Watermark int64   `msgpack:"Watermark"`
	Problem   problem `msgpack:"Problem"`
	Text      string  `msgpack:"Text"` // of the problem
}

type row struct {
	//lint:ignore U1000 its tag is read
	_msgpack   struct{} `msgpack:",as_array"`
	Key        []byte
	Start, End int64
	Value      []byte
	Time       int64
}

// A problem is an error that those who ask must tell from others.
type problem uint8

const (
	none problem = iota
	failed
	elsewhere
	notReady
	unknownStore
	refused
	busy
	stranger
)

// ErrBusy says that an instance answers as many questions as it may at a time.
var ErrBusy = errors.New("too many questions at a time")

// errStranger says that an address is not that of the instance which is asked.
var errStranger = errors.New("another program answers there")

// problems are the errors that problems stand for.
var problems = map[problem]error{
	elsewhere: query.ErrElsewhere, notReady: query.ErrNotReady, unknownStore: query.ErrUnknownStore, refused: query.ErrRefused,
	busy: ErrBusy, stranger: errStranger,
}

// A remoteError is an error of another instance.
type remoteError struct {
	text string
	is   error
}

func (e *remoteError) Error() string { return e.text }
func (e *remoteError) Unwrap() error { return e.is }

// replyOf makes a reply.
func replyOf(a query.Answer, err error) reply {
	if err != nil {
		r := reply{Problem: failed, Text: err.Error()}
		for p, is := range problems {
			if errors.Is(err, is) {
				r.Problem = p
			}
		}
		return r
	}
	r := reply{Next: a.Next, AsOf: a.AsOf.UnixMicro(), Watermark: a.Watermark, Rows: make([]row, len(a.Rows))}
	for i, from := range a.Rows {
		r.Rows[i] = row{Key: from.Key, Start: from.Window.StartMs(), End: from.Window.EndMs(), Value: from.Value, Time: from.Time}
	}
	return r
}

// answer is what replyOf was given.
func (r reply) answer() (query.Answer, error) {
	if r.Problem != none {
		return query.Answer{}, &remoteError{r.Text, problems[r.Problem]}
	}
	a := query.Answer{Next: r.Next, AsOf: time.UnixMicro(r.AsOf), Watermark: r.Watermark}
	if len(r.Rows) > 0 {
		a.Rows = make([]query.Row, len(r.Rows))
	}
	for i, from := range r.Rows {
		a.Rows[i] = query.Row{Key: from.Key, Window: window.Millis(from.Start, from.End), Value: from.Value, Time: from.Time}
	}
	return a, nil
}

// decode reads a message of another instance.
func decode(b []byte, into any) error {
	err := checkLimits(b)
	if err == nil {
		err = msgpack.Unmarshal(b, into)
	}
	if err != nil {
		return fmt.Errorf("what came is no message of another instance: %w", err)
	}
	return nil
}

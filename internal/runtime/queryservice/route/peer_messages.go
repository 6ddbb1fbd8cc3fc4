package route

import (
	"errors"
	"fmt"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/window"
)

// Path is the HTTP path for queries between instances. It contains the protocol version, which must change when a
// message gains a field that older readers cannot safely ignore.
const Path = "/instances/v1/answer"

// contentType is the media type of messages between instances.
const contentType = "application/vnd.weir.query"

// request is a query for one partition of a peer. Other Weir versions read these messages, so their tags must not
// change.
type request struct {
	App       string        `msgpack:"App"` // App and Instance name the recipient, because addresses get reused
	Instance  string        `msgpack:"Instance"`
	Partition int32         `msgpack:"Partition"`
	Request   query.Request `msgpack:"Request"`
}

// reply carries a query result or an error.
type reply struct {
	Rows      []row     `msgpack:"Rows"`
	Next      []byte    `msgpack:"Next"`
	AsOf      int64     `msgpack:"AsOf"` // µs since the epoch
	Watermark int64     `msgpack:"Watermark"`
	Problem   errorCode `msgpack:"Problem"`
	Text      string    `msgpack:"Text"` // error message
}

type row struct {
	//lint:ignore U1000 its tag is read
	_msgpack   struct{} `msgpack:",as_array"`
	Key        []byte
	Start, End int64
	Value      []byte
	Time       int64
}

// errorCode identifies a class of errors on the wire. The numeric values must not change.
type errorCode uint8

const (
	codeOK errorCode = iota
	codeFailed
	codeNotLocal
	codeNotReady
	codeUnknownStore
	codeRejected
	codeBusy
	codeWrongPeer
)

// ErrBusy means that an instance has reached its limit of concurrent queries.
var ErrBusy = errors.New("too many concurrent queries")

// errWrongPeer means that the server at an address is not the intended instance.
var errWrongPeer = errors.New("the peer instance's advertised query address (queries-address) belongs to a different server")

var errorsByCode = map[errorCode]error{
	codeNotLocal: query.ErrNotLocal, codeNotReady: query.ErrNotReady, codeUnknownStore: query.ErrUnknownStore, codeRejected: query.ErrRejected,
	codeBusy: ErrBusy, codeWrongPeer: errWrongPeer,
}

// remoteError is an error returned by another instance.
type remoteError struct {
	text     string
	sentinel error
}

func (e *remoteError) Error() string { return e.text }
func (e *remoteError) Unwrap() error { return e.sentinel }

// replyOf converts a result or an error to its wire form.
func replyOf(a query.Result, err error) reply {
	if err != nil {
		r := reply{Problem: codeFailed, Text: err.Error()}
		for p, sentinel := range errorsByCode {
			if errors.Is(err, sentinel) {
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

// result is the inverse of replyOf.
func (r reply) result() (query.Result, error) {
	if r.Problem != codeOK {
		return query.Result{}, &remoteError{r.Text, errorsByCode[r.Problem]}
	}
	a := query.Result{Next: r.Next, AsOf: time.UnixMicro(r.AsOf), Watermark: r.Watermark}
	if len(r.Rows) > 0 {
		a.Rows = make([]query.Row, len(r.Rows))
	}
	for i, from := range r.Rows {
		a.Rows[i] = query.Row{Key: from.Key, Window: window.Millis(from.Start, from.End), Value: from.Value, Time: from.Time}
	}
	return a, nil
}

// decode checks and unmarshals a message from another instance.
func decode(b []byte, into any) error {
	err := checkLimits(b)
	if err == nil {
		err = msgpack.Unmarshal(b, into)
	}
	if err != nil {
		return fmt.Errorf("malformed query message from a peer: %w", err)
	}
	return nil
}

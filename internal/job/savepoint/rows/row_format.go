package rows

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/lenprefix"
	"github.com/weirstream/weir/internal/data/subkey"
	"github.com/weirstream/weir/internal/data/varint"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// The row format of internal/store/rowcodec, which only package state may import:
//
//	version | flags | varint time | [varint last-start] | [varint shown-start] | [headers] | payload
const (
	rowVersion = 1

	hasLast    = 1 << 0
	hasHeaders = 1 << 1
	hasShown   = 1 << 2
	isMarker   = 1 << 3 // marks the last closed session of a key; has no payload
	knownFlags = 1<<5 - 1
)

var (
	errMalformedKey = errors.New("the row key is malformed")
	errMalformedRow = errors.New("cannot decode the saved row; if it was written by a newer version of Weir, build the job with " +
		"that version; otherwise the row is truncated, so use an earlier savepoint")
)

// A row is the parsed value of a changelog record. Its slices alias the record.
type row struct {
	flags   byte
	time    int64
	length  int64  // sessions: the last timestamp minus the first
	headers []byte // encoded
	head    []byte // everything before the payload
	payload []byte
}

func parseRow(value []byte) (r row, err error) {
	d := varint.Reader{Rest: value}
	version := d.Byte()
	r.flags, r.time = d.Byte(), d.Varint()
	if r.flags&hasLast != 0 {
		r.length = d.Varint()
	}
	if r.flags&hasShown != 0 {
		d.Varint()
	}
	if r.flags&hasHeaders != 0 {
		from := d.Rest
		readHeaders(&d, func(_, _ []byte) {})
		r.headers = consumed(from, d.Rest)
	}
	if d.Err != nil || version != rowVersion || r.flags&^knownFlags != 0 {
		return row{}, errMalformedRow
	}
	r.head, r.payload = consumed(value, d.Rest), d.Rest
	return r, nil
}

// consumed returns the prefix of all that precedes its suffix rest. Appending to the result copies it.
func consumed(all, rest []byte) []byte {
	n := len(all) - len(rest)
	return all[:n:n]
}

// readHeaders reads the headers of a row. A header's value may be nil.
func readHeaders(d *varint.Reader, f func(key, value []byte)) {
	for n := d.Uvarint(); n > 0 && d.Err == nil; n-- {
		key, size := d.Bytes(), d.Varint()
		switch {
		case size < 0:
			f(key, nil)
		case size > int64(len(d.Rest)):
			d.Fail(varint.ErrMalformed)
		default:
			f(key, d.Rest[:size:size])
			d.Rest = d.Rest[size:]
		}
	}
}

func (r row) recordHeaders() (list []kgo.RecordHeader) {
	readHeaders(&varint.Reader{Rest: r.headers}, func(key, value []byte) {
		list = append(list, kgo.RecordHeader{Key: string(key), Value: value})
	})
	return list
}

// A rowKey is the parsed key of a changelog record. Its slices alias the record.
type rowKey struct {
	key       []byte // the encoded record key
	time      int64  // start of the window, slice, step or session, or the timestamp of buffered records
	first     int64  // sliding windows: the end of the first window that includes the row
	side      int    // joins
	variable  string // processors
	entry     []byte // processors: a map key or list position; Deduplicate: the ID
	auxiliary bool   // a chunk of a large row, or the record of a failed change; see package subkey
}

// Sizes of the fields in row keys.
const (
	timeBytes       = 8
	numberBytes     = 4
	joinSuffixBytes = 1 + timeBytes + numberBytes
)

func decodeTime(b []byte) int64 { return int64(binary.BigEndian.Uint64(b) ^ 1<<63) }

// parseKey parses a row key of store n.
func parseKey(n *graph.Node, raw []byte) (k rowKey, err error) {
	ok := true
	switch n.Rows.Keys {
	case graph.PlainKeys:
		k.key = raw
	case graph.SentKeys, graph.SeenKeys:
		k.entry = raw
	case graph.WindowKeys:
		if ok = len(raw) >= timeBytes; ok {
			k.time, k.key = decodeTime(raw), raw[timeBytes:]
		}
	case graph.DeduplicationKeys:
		k.key, k.entry, ok = lenprefix.Cut(raw)
	case graph.ProcessorKeys:
		variable, rest, _ := bytes.Cut(raw, []byte{0})
		k.variable = string(variable)
		k.key, k.entry, ok = lenprefix.Cut(rest)
	case graph.SessionKeys, graph.SlidingKeys, graph.JoinKeys:
		ok = k.parseTimed(n.Rows.Keys, raw)
	default:
		return k, errNoRule(n)
	}
	if !ok {
		return k, errMalformedKey
	}
	if w := n.Rows.Wrapper; (w == graph.HistoryWrapper || w == graph.StepWrapper || w == graph.GroupWrapper) && subkey.IsReserved(k.key) {
		k.key, k.auxiliary = k.key[:len(subkey.Parent(string(k.key)))], true
	}
	return k, nil
}

// parseTimed parses the formats in which a timestamp follows the record key.
func (k *rowKey) parseTimed(format graph.RowKeys, raw []byte) bool {
	key, rest, ok := lenprefix.Cut(raw)
	switch size := len(rest); format {
	case graph.JoinKeys:
		if ok = ok && size == joinSuffixBytes && rest[0] <= 1; ok {
			k.side, rest = int(rest[0]), rest[1:]
		}
	case graph.SlidingKeys:
		ok = ok && (size == timeBytes || size == 2*timeBytes || size == 2*timeBytes+numberBytes)
	default:
		ok = ok && size == timeBytes
	}
	if !ok {
		return false
	}
	k.key, k.time = key, decodeTime(rest)
	if k.first = k.time; len(rest) >= 2*timeBytes {
		k.first = decodeTime(rest[timeBytes:])
	}
	return true
}

func errNoRule(n *graph.Node) error {
	return fmt.Errorf("internal error: operator %s does not declare the format of its rows; report this as a bug in Weir", n.Op)
}

package savepoint

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/varint"
)

// Record is a row of a state store, or a record of a repartition topic or database log. A nil key, value or header value differs from
// an empty one.
//
// A row has only Key and Value, exactly as in the changelog, because restoration reads nothing else.
type Record struct {
	Offset    int64
	Timestamp int64 // Unix milliseconds
	Key       []byte
	Value     []byte
	Headers   []kgo.RecordHeader
}

// Limits of one record. The size limit equals the brokers' default limit for a request.
const (
	MaxRecordBytes = 100 << 20
	maxHeaders     = 1 << 16
)

// An Encoder writes records without compression or checksum. Data files contain this encoding.
type Encoder struct {
	w       *bufio.Writer
	buf     []byte
	records int64
	bytes   int64
}

// NewEncoder returns an encoder that writes to w. The caller must call Flush.
func NewEncoder(w io.Writer) *Encoder { return &Encoder{w: bufio.NewWriterSize(w, 16<<10)} }

// Encode writes a record. It does not retain r's slices.
func (e *Encoder) Encode(r Record) error {
	b := binary.AppendVarint(binary.AppendVarint(e.buf[:0], r.Offset), r.Timestamp)
	b = binary.AppendUvarint(appendBytes(appendBytes(b, r.Key), r.Value), uint64(len(r.Headers)))
	for _, h := range r.Headers {
		b = append(binary.AppendUvarint(b, uint64(len(h.Key))+1), h.Key...)
		b = appendBytes(b, h.Value)
	}
	if len(b) > MaxRecordBytes || len(r.Headers) > maxHeaders {
		return fmt.Errorf("a record of %d bytes with %d headers exceeds the savepoint limit of %d bytes and %d headers, "+
			"so the savepoint cannot be written; make that record or row smaller",
			len(b), len(r.Headers), MaxRecordBytes, maxHeaders)
	}
	e.buf = b
	n, _ := e.w.Write(binary.AppendUvarint(e.w.AvailableBuffer(), uint64(len(b)))) // a failure also fails the next Write
	_, err := e.w.Write(b)
	e.records, e.bytes = e.records+1, e.bytes+int64(n+len(b))
	return err
}

// Flush writes buffered data.
func (e *Encoder) Flush() error { return e.w.Flush() }

// appendBytes appends the length plus one, or 0 for nil, and then the bytes.
func appendBytes(b, field []byte) []byte {
	if field == nil {
		return append(b, 0)
	}
	return append(binary.AppendUvarint(b, uint64(len(field))+1), field...)
}

// A Decoder reads the output of an Encoder.
type Decoder struct {
	r       *bufio.Reader
	buf     []byte
	headers []kgo.RecordHeader
}

// NewDecoder returns a decoder that reads from r.
func NewDecoder(r io.Reader) *Decoder { return &Decoder{r: bufio.NewReaderSize(r, 64<<10)} }

var errMalformed = errors.New("malformed record")

// Decode returns the next record, or io.EOF after the last. The record's slices are valid until the next call.
func (d *Decoder) Decode() (Record, error) {
	size, err := binary.ReadUvarint(d.r)
	if err != nil {
		return Record{}, err
	}
	if size > MaxRecordBytes {
		return Record{}, fmt.Errorf("a record claims %d bytes; the limit is %d", size, MaxRecordBytes)
	}
	// The buffer grows with the data that arrives, so that a false length allocates little.
	for d.buf = d.buf[:0]; len(d.buf) < int(size); {
		have := len(d.buf)
		more := min(int(size)-have, max(have, 64<<10))
		d.buf = slices.Grow(d.buf, more)[:have+more]
		if _, err := io.ReadFull(d.r, d.buf[have:]); err == io.EOF {
			return Record{}, io.ErrUnexpectedEOF
		} else if err != nil {
			return Record{}, err
		}
	}
	return d.parse()
}

func (d *Decoder) parse() (Record, error) {
	f := &varint.Reader{Rest: d.buf}
	r := Record{Offset: f.Varint(), Timestamp: f.Varint(), Key: nullableBytes(f), Value: nullableBytes(f)}
	count := f.Uvarint()
	if count > maxHeaders {
		return Record{}, errMalformed
	}
	for d.headers = d.headers[:0]; count > 0 && f.Err == nil; count-- {
		d.headers = append(d.headers, kgo.RecordHeader{Key: string(nullableBytes(f)), Value: nullableBytes(f)})
		r.Headers = d.headers
	}
	if f.Finish() != nil {
		return Record{}, errMalformed
	}
	return r, nil
}

// nullableBytes reads a length that is 0 for nil, and otherwise one more than the number of bytes that follow.
func nullableBytes(f *varint.Reader) []byte {
	if n := f.Uvarint(); n > 0 {
		return slices.Clip(f.Take(n - 1))
	}
	return nil
}

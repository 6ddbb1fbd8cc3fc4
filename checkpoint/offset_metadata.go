package checkpoint

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/data/eventtime"
)

// Offset is the committed position of one input partition of a task.
type Offset struct {
	Topic     string
	Partition int32
	Offset    int64 // next offset to process; -1 if none is committed
	Meta      Meta
	// Epoch is the leader epoch of the record before Offset, or -1 if unknown. It is used to detect log truncation.
	Epoch int32
}

// Meta is the metadata stored with a committed offset. Watermarks are in Unix milliseconds, or eventtime.None.
type Meta struct {
	Partition int64 // the input partition's watermark
	Task      int64 // the task's watermark
	Fired     int64 // all windows and timers due at this watermark have fired
	Idle      bool  // the input partition was idle; used only for monitoring
	// Stores holds the progress of each state store if the commit happened while windows were being closed. Fired is
	// then less than Task.
	Stores []StoreProgress
	// Topic is the Kafka topic ID, used to detect a deleted and recreated topic.
	Topic [16]byte `json:"-"`
	// Partitions is the topic's partition count when this partition was first read, or 0 if unknown. Partitions added
	// later are read from their earliest offset.
	Partitions int32 `json:"-"`
	// Frontiers holds the event time up to which each time-based state store has closed its windows.
	Frontiers []Frontier `json:"-"`
	// Order is the input's place in the order of its task's records, in an internal encoding. It tells which records
	// after the offset have been processed, so it must be cleared if the offset is moved.
	Order string `json:"-"`
}

// StoreProgress records how far a state store had got in closing windows at a commit, so that it can resume without
// emitting duplicates.
type StoreProgress struct {
	Store  string
	Closed int64
	After  string // last row emitted from the windows that close after Closed
}

// NoMeta is the metadata of a partition without a committed offset.
var NoMeta = Meta{Partition: eventtime.None, Task: eventtime.None, Fired: eventtime.None}

// MaxMeta is the maximum size of offset metadata in bytes: the broker default of offset.metadata.max.bytes.
const MaxMeta = 4096

// Metadata format versions. Version 1 lacks Idle, Topic and Partitions. Version 3 adds Order, and is written only if that
// is set: a program that does not know the field would process records twice, and must stop instead.
const (
	metaVersionOrder = 3
	metaVersion      = 2
	metaVersionFirst = 1
)

// ErrMetaTooLong is returned by [Meta.Encode] if the result would exceed [MaxMeta].
var ErrMetaTooLong = errors.New("the offset commit metadata, which records how far windows have closed, exceeds its size limit; " +
	"if a restore reports this, use another savepoint; if a deployment does, deploy again; " +
	"otherwise, or if it recurs, report it as a bug in Weir")

// Encode serializes m as a base64 string for the metadata field of a Kafka offset commit. It returns [ErrMetaTooLong]
// if the string would exceed [MaxMeta] bytes.
func (m Meta) Encode() (string, error) {
	b := []byte{metaVersion}
	for _, w := range []int64{m.Partition, m.Task, m.Fired} {
		b = binary.AppendVarint(b, w)
	}
	b = append(b, 0)
	if m.Idle {
		b[len(b)-1] = 1
	}
	b = binary.AppendUvarint(append(b, m.Topic[:]...), uint64(m.Partitions))
	b = binary.AppendUvarint(b, uint64(len(m.Stores)+min(len(m.Frontiers), 1)))
	for _, s := range m.Stores {
		b = appendString(b, s.Store)
		b = binary.AppendVarint(b, s.Closed)
		b = appendString(b, s.After)
	}
	if len(m.Frontiers) > 0 {
		b = m.appendFrontiers(b)
	}
	if m.Order != "" {
		b[0] = metaVersionOrder
		b = appendString(b, m.Order)
	}
	text := base64.RawStdEncoding.EncodeToString(b)
	if len(text) > MaxMeta {
		return "", ErrMetaTooLong
	}
	return text, nil
}

func appendString(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// DecodeMeta parses the output of [Meta.Encode]. An empty string, which other Kafka clients commit, decodes to
// [NoMeta].
func DecodeMeta(text string) (Meta, error) {
	if text == "" {
		return NoMeta, nil
	}
	b, err := base64.RawStdEncoding.DecodeString(text)
	if err != nil {
		return NoMeta, fmt.Errorf("offset metadata %.40q was not written by Weir: %w", text, err)
	}
	d := reader{b: b}
	version := d.take(1)[0]
	if d.err == nil && (version < metaVersionFirst || version > metaVersionOrder) {
		return NoMeta, fmt.Errorf("offset metadata has version %d, written by a newer version of Weir; this version cannot read it, "+
			"so run the newer one", version)
	}
	m := Meta{Partition: d.varint(), Task: d.varint(), Fired: d.varint()}
	if version != metaVersionFirst {
		m.Idle = d.take(1)[0] == 1
		copy(m.Topic[:], d.take(uint64(len(m.Topic))))
		m.Partitions = int32(d.uvarint())
	}
	for n := d.uvarint(); n > 0 && d.err == nil; n-- {
		if s := (StoreProgress{d.string(), d.varint(), d.string()}); s.Store != frontiersEntry {
			m.Stores = append(m.Stores, s)
		} else if d.err == nil {
			m.Frontiers, d.err = decodeFrontiers(s.After, m.Fired)
		}
	}
	if version == metaVersionOrder {
		m.Order = d.string()
	}
	if d.err == nil && len(d.b) > 0 {
		d.err = errors.New("unexpected trailing bytes after the last metadata field")
	}
	if d.err != nil {
		return NoMeta, fmt.Errorf("offset metadata %.40q: %w", text, d.err)
	}
	return m, nil
}

// reader decodes fields from a byte slice and keeps the first error.
type reader struct {
	b   []byte
	err error
}

func (r *reader) take(n uint64) []byte {
	if n > uint64(len(r.b)) {
		if r.err == nil {
			r.err = errors.New("the offset metadata is truncated")
		}
		r.b = nil
		return make([]byte, min(n, 1))
	}
	b := r.b[:n]
	r.b = r.b[n:]
	return b
}

func (r *reader) varint() int64 {
	v, n := binary.Varint(r.b)
	r.take(uint64(max(n, 0)))
	if n <= 0 {
		r.take(1 << 62)
	}
	return v
}

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.b)
	r.take(uint64(max(n, 0)))
	if n <= 0 {
		r.take(1 << 62)
	}
	return v
}

func (r *reader) string() string {
	n := r.uvarint()
	if r.err != nil {
		return ""
	}
	return string(r.take(n))
}

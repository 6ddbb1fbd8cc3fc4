package cdc

import (
	"bytes"
	"encoding/json"
	"strconv"
	"time"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The headers that link the two events of a key change.
const (
	newKeyHeader = "__debezium.newkey"
	oldKeyHeader = "__debezium.oldkey"
)

// envelopeSize is a size that an envelope without its rows rarely exceeds.
const envelopeSize = 1024

// debeziumTopic turns a name into a valid topic as Debezium does, with one underscore per invalid UTF-16 code unit.
func debeziumTopic(name string) string {
	const maxLength = 249
	var topic []byte
	for _, c := range utf16.Encode([]rune(name)) {
		if !('a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '.' || c == '-') {
			c = '_'
		}
		topic = append(topic, byte(c))
	}
	return string(topic[:min(len(topic), maxLength)])
}

// debeziumEncoder writes the envelopes of one session.
type debeziumEncoder struct {
	*Debezium
	prefix, database []byte // as JSON
}

func newDebeziumEncoder(options *Debezium, database string) *debeziumEncoder {
	return &debeziumEncoder{options, appendString(nil, []byte(options.Prefix)), appendString(nil, []byte(database))}
}

// writeEnvelope writes an event in Debezium's format, and a tombstone after a delete.
func (f *tablesFeed) writeEnvelope(from *origin, e *event) (err error) {
	b, size := &f.batch, envelopeSize
	for _, row := range [][][]byte{e.before, e.after} {
		if len(row) > 0 {
			size += from.format.estimate(row, false)
		}
	}
	b.reserve(size)
	r := f.newRecord(from, e.op)
	if r.Key, err = b.addKey(from.format, e.row()); err != nil {
		return err
	}
	if e.other != nil {
		link := kgo.RecordHeader{Key: oldKeyHeader}
		if e.op == deleteOperation {
			link.Key = newKeyHeader
		}
		if link.Value, err = b.addKey(from.format, e.other); err != nil {
			return err
		}
		r.Headers = append(r.Headers, link)
	}
	start := len(b.data)
	b.data, err = f.debezium.appendEnvelope(b.data, from, e)
	r.Value = b.since(start)
	b.add(r)
	if e.op == deleteOperation {
		f.writeTombstone(from, r)
	}
	return err
}

func (f *tablesFeed) writeTombstone(from *origin, deletion *kgo.Record) {
	if !f.debezium.NoTombstones {
		tombstone := f.newRecord(from, deleteOperation)
		tombstone.Key, tombstone.Headers = deletion.Key, deletion.Headers
		f.batch.add(tombstone)
	}
}

func (d *debeziumEncoder) appendEnvelope(dst []byte, from *origin, e *event) (_ []byte, err error) {
	if dst, err = appendOptionalRow(append(dst, `{"before":`...), from.format, e.before); err != nil {
		return dst, err
	}
	if dst, err = appendOptionalRow(append(dst, `,"after":`...), from.format, e.after); err != nil {
		return dst, err
	}
	return d.appendMetadata(dst, from, e.op), nil
}

// appendDeletion appends the envelope of a delete whose old row has only the key columns, as without REPLICA IDENTITY FULL.
func (d *debeziumEncoder) appendDeletion(dst []byte, from *origin, key []byte) []byte {
	if !json.Valid(key) { // another program has written it
		key = []byte("null")
	}
	dst = append(append(append(dst, `{"before":`...), key...), `,"after":null`...)
	return d.appendMetadata(dst, from, deleteOperation)
}

// appendMetadata completes an envelope after its rows.
func (d *debeziumEncoder) appendMetadata(dst []byte, from *origin, op *operation) []byte {
	dst = d.appendSource(append(dst, `,"source":`...), from)
	dst = append(append(dst, `,"transaction":null,"op":"`...), op.code, '"')
	now := time.Now()
	dst = appendField(dst, `,"ts_ms":`, now.UnixMilli())
	dst = appendField(dst, `,"ts_us":`, now.UnixMicro())
	return append(appendField(dst, `,"ts_ns":`, now.UnixNano()), '}')
}

func appendOptionalRow(dst []byte, format *rowFormat, row [][]byte) ([]byte, error) {
	if len(row) == 0 {
		return append(dst, "null"...), nil
	}
	return format.appendRow(dst, row)
}

// appendSource appends the metadata of an event. Its sequence is the LSN of the commit and that of the change, which grows in commit
// order. Debezium has the preceding commit there instead, which would depend on where a session has begun to read.
func (d *debeziumEncoder) appendSource(dst []byte, from *origin) []byte {
	name := from.table
	if name.debezium == nil {
		name.debezium = appendString([]byte(`,"schema":`), name.text[:name.schema])
		name.debezium = appendString(append(name.debezium, `,"table":`...), bytes.TrimPrefix(name.text[name.schema:], []byte(".")))
	}
	dst = append(append(dst, `{"version":"weir","connector":"postgresql","name":`...), d.prefix...)
	dst = appendField(dst, `,"ts_ms":`, from.time.UnixMilli())
	dst = strconv.AppendBool(append(dst, `,"snapshot":"`...), from.txn == nil)
	dst = append(append(dst, `","db":`...), d.database...)
	at := from.lsn
	if from.txn == nil {
		dst = append(dst, `,"sequence":"[null`...)
	} else {
		at, dst = from.change, append(appendField(dst, `,"sequence":"[\"`, int64(from.lsn)), `\"`...)
	}
	dst = append(appendField(dst, `,\"`, int64(at)), `\"]"`...)
	dst = appendField(dst, `,"ts_us":`, from.time.UnixMicro())
	dst = append(appendField(dst, `,"ts_ns":`, from.time.UnixNano()), name.debezium...)
	if from.txn == nil {
		dst = append(dst, `,"txId":null`...)
	} else {
		dst = appendField(dst, `,"txId":`, int64(from.txn.xid))
	}
	dst = append(appendField(dst, `,"lsn":`, int64(at)), `,"xmin":null,"origin":`...)
	if from.txn == nil || from.txn.origin == "" {
		return append(dst, `null,"origin_lsn":null}`...)
	}
	return append(appendField(appendString(dst, []byte(from.txn.origin)), `,"origin_lsn":`, int64(from.txn.originLSN)), '}')
}

func appendField(dst []byte, label string, n int64) []byte {
	return strconv.AppendInt(append(dst, label...), n, 10)
}

package cdc

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// operation is what has happened to a row or a table.
type operation struct {
	header []byte // the value of OperationHeader
	code   byte   // Debezium's op
}

var (
	snapshotOperation = &operation{[]byte("snapshot"), 'r'}
	insertOperation   = &operation{[]byte("insert"), 'c'}
	updateOperation   = &operation{[]byte("update"), 'u'}
	deleteOperation   = &operation{[]byte("delete"), 'd'}
	truncateOperation = &operation{[]byte("truncate"), 't'}
)

// event is an operation with its rows. A change of the key is two events, a delete and an insert.
type event struct {
	op            *operation
	before, after [][]byte // empty if there is none; before may have only the key
	other         [][]byte // the row of the other event, if the key has changed
}

// row returns the row that has the event's key.
func (e *event) row() [][]byte {
	if len(e.after) > 0 {
		return e.after
	}
	return e.before
}

// origin is what a record says about its source.
type origin struct {
	topic  string
	table  *tableName
	format *rowFormat // nil for a TRUNCATE
	lsn    lsn
	time   time.Time

	txn    *transaction // nil for a snapshot
	change lsn          // where the change is in the log
}

// tableName is the name that the topic function receives.
type tableName struct {
	text   []byte
	schema int // the length of its first part, which can itself contain dots

	debezium []byte // see debeziumEncoder.appendSource
}

func newTableName(schema, qualified string) *tableName {
	return &tableName{text: []byte(qualified), schema: len(schema)}
}

func (n *tableName) String() string { return string(n.text) }

// write adds the records of an event to the batch.
func (f *tablesFeed) write(from *origin, e *event) (err error) {
	start := f.batch.mark()
	if f.debezium != nil {
		err = f.writeEnvelope(from, e)
	} else {
		err = f.writeRow(from, e)
	}
	if err != nil {
		f.batch.truncate(start)
		return stop("cannot convert a row of table %s at %s to JSON: %w", from.table, from.lsn, err)
	}
	return nil
}

// writeRow writes the new row, or the tombstone of its key.
func (f *tablesFeed) writeRow(from *origin, e *event) (err error) {
	b := &f.batch
	b.reserve(from.format.estimate(e.row(), e.op == deleteOperation))
	r := f.newRecord(from, e.op)
	if r.Key, err = b.addKey(from.format, e.row()); err == nil && e.op != deleteOperation {
		start := len(b.data)
		b.data, err = from.format.appendRow(b.data, e.after)
		r.Value = b.since(start)
	}
	b.add(r)
	return err
}

// writeDeletion writes the deletion of a row of which only the key of its record is known.
func (f *tablesFeed) writeDeletion(from *origin, key string) {
	b := &f.batch
	b.reserve(2*len(key) + envelopeSize)
	r, start := f.newRecord(from, deleteOperation), len(b.data)
	b.data = append(b.data, key...)
	if r.Key = b.since(start); f.debezium == nil {
		b.add(r)
		return
	}
	start = len(b.data)
	b.data = f.debezium.appendDeletion(b.data, from, r.Key)
	r.Value = b.since(start)
	b.add(r)
	f.writeTombstone(from, r)
}

// newRecord returns a record without a key and a value. The caller fills it in and adds it.
func (f *tablesFeed) newRecord(from *origin, op *operation) *kgo.Record {
	if f.lsn != from.lsn {
		f.lsn, f.lsnText = from.lsn, []byte(from.lsn.String())
	}
	r := f.batch.newRecord(kgo.RecordHeader{Key: TableHeader, Value: from.table.text},
		kgo.RecordHeader{Key: OperationHeader, Value: op.header}, kgo.RecordHeader{Key: LSNHeader, Value: f.lsnText})
	r.Topic, r.Timestamp = from.topic, from.time
	return r
}

// addKey stores the key of a row in the batch. It returns nil if the table has no key, or if there is no row.
func (b *batch) addKey(format *rowFormat, row [][]byte) (_ []byte, err error) {
	if len(row) == 0 || len(format.key) == 0 {
		return nil, nil
	}
	start := len(b.data)
	b.data, err = format.appendKey(b.data, row)
	return b.since(start), err
}

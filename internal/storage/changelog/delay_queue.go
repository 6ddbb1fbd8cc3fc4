package changelog

import (
	"bytes"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A delayQueue holds the fetched records of one changelog partition for a while, and drops those that a later one replaces meanwhile.
//
// An outer join logs a record again when it finds its first match. The files of a join are only appended to, and the active task omits the
// first copy if the second comes before it writes. A replica that wrote at once would store nearly every such record twice.
//
// Dropping a record is as safe as compaction: the store's position does not pass the record that replaces it until that is written.
type delayQueue struct {
	records []delayedRecord  // in offset order
	latest  map[string]int64 // the offset of the last record of each key
	bytes   int64
	next    int64 // the offset after the last record that was added
}

type delayedRecord struct {
	*kgo.Record
	arrived time.Time
}

// delayedOverhead is about the memory that a delayed record takes beside its key and value.
const delayedOverhead = 256

func (r delayedRecord) size() int64 { return int64(2*len(r.Key)+len(r.Value)) + delayedOverhead }

func newDelayQueue(next int64) *delayQueue {
	return &delayQueue{latest: map[string]int64{}, next: next}
}

// add copies a record, which would otherwise keep its whole fetch response in memory.
func (q *delayQueue) add(rec *kgo.Record, now time.Time) {
	if rec.Offset < q.next { // fetched for an earlier job
		return
	}
	r := delayedRecord{&kgo.Record{Key: bytes.Clone(rec.Key), Value: bytes.Clone(rec.Value), Attrs: rec.Attrs,
		Offset: rec.Offset, ProducerID: rec.ProducerID, ProducerEpoch: rec.ProducerEpoch}, now}
	q.records, q.bytes, q.next = append(q.records, r), q.bytes+r.size(), r.Offset+1
	if !r.Attrs.IsControl() {
		q.latest[string(r.Key)] = r.Offset
	}
}

// take removes the records that arrived before a time, and as many more as exceed maxBytes. It returns those that were not replaced.
func (q *delayQueue) take(before time.Time, maxBytes int64) (due []*kgo.Record) {
	for len(q.records) > 0 && (q.records[0].arrived.Before(before) || q.bytes > maxBytes) {
		r := q.records[0]
		q.records[0] = delayedRecord{}
		q.records, q.bytes = q.records[1:], q.bytes-r.size()
		if !r.Attrs.IsControl() {
			if q.latest[string(r.Key)] != r.Offset {
				continue
			}
			delete(q.latest, string(r.Key))
		}
		due = append(due, r.Record)
	}
	return due
}

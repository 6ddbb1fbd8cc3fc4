package worker

import (
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"
)

// queueLimits converts the memory for fetched records into record counts. It belongs to the worker goroutine.
type queueLimits struct {
	recordBytes int64 // the largest mean record size of recent fetches
}

// minQueued lets an input be resumed when its queue is empty, however large its records are.
const minQueued = 2

// observe accounts for the fetched records of one partition.
func (q *queueLimits) observe(records []*kgo.Record) {
	if len(records) == 0 {
		return
	}
	var bytes int
	for _, r := range records {
		bytes += len(r.Key) + len(r.Value)
		for _, h := range r.Headers {
			bytes += len(h.Key) + len(h.Value)
		}
	}
	q.recordBytes = max(int64(bytes/len(records)), q.recordBytes-q.recordBytes/64)
}

// records returns how many records fit in the given number of bytes.
func (q *queueLimits) records(bytes int64) int { return int(max(bytes/(q.recordBytes+1), minQueued)) }

// decodedRecords is like records, but also counts the struct of each record, which is most of the memory of a small one.
func (q *queueLimits) decodedRecords(bytes int64) int {
	return int(bytes / (q.recordBytes + int64(unsafe.Sizeof(kgo.Record{}))))
}

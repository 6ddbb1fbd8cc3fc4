package cdc

import "github.com/twmb/franz-go/pkg/kgo"

// A batch ends at the first commit after it reaches one of these limits. A transaction is split only if it reaches a limit by
// itself. A batch therefore has at most twice this size, plus two rows.
const (
	maxBatchRecords = 5000
	maxBatchBytes   = 4 << 20
)

const dataChunk = 256 << 10

// batch collects the records of one Kafka transaction. They are valid until reset.
type batch struct {
	limit   int // number of records
	records []*kgo.Record
	size    int // bytes of keys, values and headers

	// Storage for the records. If a slice grows, earlier records keep pointing into its old array.
	slab    []kgo.Record
	headers []kgo.RecordHeader
	data    []byte
}

// mark is a point in a batch.
type mark struct{ records, size int }

func (b *batch) mark() mark { return mark{len(b.records), b.size} }

// fullSince reports whether the records after m reach a limit.
func (b *batch) fullSince(m mark) bool {
	return len(b.records)-m.records >= b.limit || b.size-m.size >= maxBatchBytes
}

func (b *batch) full() bool { return b.fullSince(mark{}) }

func (b *batch) truncate(m mark) { b.records, b.size = b.records[:m.records], m.size }

func (b *batch) reset() {
	clear(b.records)
	clear(b.slab)
	b.records, b.size, b.slab, b.headers, b.data = b.records[:0], 0, b.slab[:0], b.headers[:0], b.data[:0]
	if cap(b.data) > dataChunk { // left by a large row
		b.data = nil
	}
}

// reserve makes room for about n bytes in b.data. Growing one array instead would keep all its earlier copies alive.
func (b *batch) reserve(n int) {
	if cap(b.data)-len(b.data) < n {
		b.data = make([]byte, 0, max(n, dataChunk))
	}
}

// since returns the bytes that were appended to b.data from the offset start on. The result is never nil.
func (b *batch) since(start int) []byte {
	if start == len(b.data) {
		return []byte{}
	}
	return b.data[start:len(b.data):len(b.data)]
}

// newRecord returns an empty record with the headers. The caller fills it in and adds it.
func (b *batch) newRecord(headers ...kgo.RecordHeader) *kgo.Record {
	start := len(b.headers)
	b.headers = append(b.headers, headers...)
	b.slab = append(b.slab, kgo.Record{Headers: b.headers[start:len(b.headers):len(b.headers)]})
	return &b.slab[len(b.slab)-1]
}

func (b *batch) add(r *kgo.Record) {
	b.records = append(b.records, r)
	b.size += len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		b.size += len(h.Key) + len(h.Value)
	}
}

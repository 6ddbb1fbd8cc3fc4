package task

import "unsafe"

// A changelogBuffer holds the changelog records of one store until a commit without transactions may send them.
type changelogBuffer struct {
	data    []byte // the keys and values of the records, in order
	records []bufferedChange
	deleted map[string]int // the keys whose last record is a tombstone, with its index
}

type bufferedChange struct {
	start, value, end int // offsets in data
	ms                int64
	tombstone         bool
}

// maxRetainedBytes is the size up to which a buffer's memory is reused for the next commit.
const maxRetainedBytes = 256 << 10

// add copies a record. A nil value is a tombstone.
func (b *changelogBuffer) add(key string, value []byte, ms int64) {
	start := len(b.data)
	b.data = append(append(b.data, key...), value...)
	r := bufferedChange{start: start, value: start + len(key), end: len(b.data), ms: ms, tombstone: value == nil}
	if r.tombstone {
		if b.deleted == nil {
			b.deleted = map[string]int{}
		}
		b.deleted[string(b.key(r))] = len(b.records)
	} else {
		delete(b.deleted, key)
	}
	b.records = append(b.records, r)
}

func (b *changelogBuffer) key(r bufferedChange) []byte {
	if r.start == r.value {
		return []byte{} // a compacted topic rejects a nil key
	}
	return b.data[r.start:r.value]
}

func (b *changelogBuffer) size() int64 {
	return int64(len(b.data) + len(b.records)*int(unsafe.Sizeof(bufferedChange{})))
}

// drain passes the records to send and empties the buffer. Tombstones come last, because a crash can keep any prefix: data that moves to
// another row, as when sessions merge, is then in both rows instead of neither.
func (b *changelogBuffer) drain(send func(key, value []byte, ms int64)) {
	for _, r := range b.records {
		if !r.tombstone {
			send(b.key(r), b.data[r.value:r.end], r.ms)
		}
	}
	for i, r := range b.records {
		if last, isDeleted := b.deleted[string(b.key(r))]; isDeleted && i == last {
			send(b.key(r), nil, r.ms)
		}
	}
	if b.size() > maxRetainedBytes {
		*b = changelogBuffer{}
	} else {
		*b = changelogBuffer{data: b.data[:0], records: b.records[:0]}
	}
}

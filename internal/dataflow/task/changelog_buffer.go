package task

import (
	"bytes"
	"strings"
	"unsafe"
)

// A changelogBuffer holds the changelog records of one store until a commit without transactions may send them.
type changelogBuffer struct {
	data    []byte // the keys and values of the records, in order
	records []bufferedChange
	deleted map[string]int // the keys whose last record is a tombstone, with its index
	expired map[string]int // the keys whose last value has expired, with its index if expire added it, and otherwise -1

	deferred []func() error  // send further tombstones; there are none without records
	expiries []delayedExpiry // the tombstones that drain left for drainExpiries
}

type delayedExpiry struct {
	key []byte
	ms  int64
}

type bufferedChange struct {
	start, value, end int // offsets in data
	ms                int64
	tombstone         bool
	replaced          bool // it has expired, and a later record has a value for its key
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
		if i, isExpired := b.expired[key]; isExpired && i >= 0 {
			b.records[i].replaced = true
		}
		delete(b.expired, key)
	}
	b.records = append(b.records, r)
}

// expire notes that the value of key has expired. If last is not nil, it is added as that value.
func (b *changelogBuffer) expire(key string, last []byte, ms int64) {
	index := -1
	if last != nil {
		index = len(b.records)
		b.add(key, last, ms)
	}
	if b.expired == nil {
		b.expired = map[string]int{}
	}
	b.expired[strings.Clone(key)] = index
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
// another row, as when sessions merge, is then in both rows instead of neither. Tombstones of expired values are left for drainExpiries.
func (b *changelogBuffer) drain(send func(key, value []byte, ms int64)) error {
	for _, r := range b.records {
		if !r.tombstone && !r.replaced {
			send(b.key(r), b.data[r.value:r.end], r.ms)
		}
	}
	for i, r := range b.records {
		if last, isDeleted := b.deleted[string(b.key(r))]; !isDeleted || i != last {
			continue
		}
		if _, isExpired := b.expired[string(b.key(r))]; isExpired {
			b.expiries = append(b.expiries, delayedExpiry{bytes.Clone(b.key(r)), r.ms})
		} else {
			send(b.key(r), nil, r.ms)
		}
	}
	for _, sendTombstones := range b.deferred {
		if err := sendTombstones(); err != nil {
			return err
		}
	}
	if b.size() > maxRetainedBytes {
		*b = changelogBuffer{expiries: b.expiries}
	} else {
		*b = changelogBuffer{data: b.data[:0], records: b.records[:0], expiries: b.expiries}
	}
	return nil
}

func (b *changelogBuffer) drainExpiries(send func(key, value []byte, ms int64)) {
	for _, e := range b.expiries {
		send(e.key, nil, e.ms)
	}
	b.expiries = nil
}

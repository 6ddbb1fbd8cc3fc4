package client

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"sync"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sys/cgroup"
)

// minBatchLimit is the largest window of zstd's levels up to 19. The decoder rejects a window above its limit, however small the batch is.
const minBatchLimit = 8 << 20

// LimitBatches returns an option that limits a fetched batch to a quarter of a memory limit. The garbage collector needs as much again
// for the batch before it. 0 stands for the default memory limit. A later kgo.MaxDecompressBatchBytes overrides it.
func LimitBatches(memoryLimit int64) kgo.Opt {
	if memoryLimit == 0 {
		memoryLimit = defaultMemory()
	}
	bytes := min(max(memoryLimit/4, minBatchLimit), math.MaxInt32)
	defaults := kgo.MaxDecompressBatchBytes(int(bytes))
	return batchLimit{Opt: defaults, bytes: bytes}
}

var defaultMemory = sync.OnceValue(func() int64 {
	if limit, _ := cgroup.Memory(); limit > 0 {
		return min(cgroup.ForApp(limit, 1), cgroup.DefaultBudget)
	}
	return cgroup.DefaultBudget
})

// A batchLimit is the most memory that one compressed batch may take.
type batchLimit struct {
	kgo.Opt
	bytes   int64
	isUsers bool // it is set in Config.Client, and so counts only the decompressed bytes
}

// batchLimitOf returns the limit that opts set.
func batchLimitOf(opts []kgo.Opt) (batchLimit, error) {
	limit := LimitBatches(0).(batchLimit)
	for _, opt := range opts {
		if own, ok := opt.(batchLimit); ok {
			limit = own
		} else if optionName(opt) == "MaxDecompressBatchBytes" {
			probe, err := inspect(opt)
			if err != nil {
				return limit, err
			}
			limit = batchLimit{Opt: opt, bytes: int64(probe.OptValue(kgo.MaxDecompressBatchBytes).(int)), isUsers: true}
			probe.Close()
		}
	}
	return limit, nil
}

// explain replaces franz-go's errors for batches beyond the limit, which advise skipping the records.
func (l batchLimit) explain(fetches kgo.Fetches) {
	for _, f := range fetches {
		for _, t := range f.Topics {
			for i, p := range t.Partitions {
				if batch, ok := errors.AsType[*kgo.ErrDecompressTooLarge](p.Err); ok {
					t.Partitions[i].Err = &batchTooLargeError{batch, l}
				}
			}
		}
	}
}

// A batchTooLargeError leaves it to the reader to name the topic and the partition.
type batchTooLargeError struct {
	batch *kgo.ErrDecompressTooLarge
	limit batchLimit
}

func (e *batchTooLargeError) Unwrap() error { return e.batch }

func (e *batchTooLargeError) Error() string {
	batch := fmt.Sprintf("the compressed batch at offsets %d to %d", e.batch.Offset, e.batch.NextOffset-1)
	if e.limit.isUsers {
		return fmt.Sprintf("%s expands to more than %d bytes; raise kgo.MaxDecompressBatchBytes in the client options", batch, e.limit.bytes)
	}
	return fmt.Sprintf("%s needs more than %d MiB of memory, and a batch may take only a quarter of the memory limit; raise memory-limit "+
		"(WEIR_MEMORY_LIMIT or Config.MemoryLimit) to read it, and have its producer write smaller batches", batch, e.limit.bytes>>20)
}

// decodedBytes returns the memory that a decompressed batch takes once it is decoded. An empty record or header takes over twenty times its
// encoded size. The count stops at a malformed record, as decoding does.
func decodedBytes(batch []byte) int64 {
	size := int64(len(batch))
	for len(batch) > 0 {
		record, rest, ok := cutField(batch)
		if !ok || len(record) == 0 {
			break
		}
		size += RecordOverhead + headerCount(record)*int64(unsafe.Sizeof(kgo.RecordHeader{}))
		batch = rest
	}
	return size
}

// headerCount returns the number of headers of an encoded record, or 0 if it is malformed.
func headerCount(record []byte) int64 {
	rest := record[1:] // after the attributes
	for range 2 {      // the timestamp and the offset
		_, n := binary.Varint(rest)
		rest = rest[max(n, 0):]
	}
	for range 2 { // the key and the value
		_, rest, _ = cutField(rest)
	}
	count, _ := binary.Varint(rest)
	return min(max(count, 0), int64(len(rest)/2))
}

// cutField splits off bytes that are preceded by their length, which is negative for null.
func cutField(b []byte) (field, rest []byte, ok bool) {
	length, n := binary.Varint(b)
	if n <= 0 || length > int64(len(b)-n) {
		return nil, nil, false
	}
	end := n + int(max(length, 0))
	return b[n:end], b[end:], true
}

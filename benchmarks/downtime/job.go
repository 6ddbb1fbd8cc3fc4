package main

import (
	"encoding/binary"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/childapp"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

const appName = "pauses"

var (
	input  = stream.NewTopic("pauses-input", serde.Int64, serde.Int64)
	counts = stream.NewTopic("pauses-counts", serde.Int64, serde.Int64)
)

// rowSize is the approximate state size per key in bytes: a count and an incompressible body.
const rowSize = 1000

// A row is the state of a key.
type row struct {
	N    int64
	Body []byte
}

func (r row) count(key int64) row {
	if r.N++; r.Body == nil {
		r.Body = make([]byte, rowSize)
		draw := rand.NewPCG(uint64(key), 0)
		for i := 0; i < rowSize; i += 8 {
			binary.LittleEndian.PutUint64(r.Body[i:], draw.Uint64())
		}
	}
	return r
}

func (r row) n() int64 { return r.N }

// prepare builds the job. Each task writes its counts to the output partition with the same number as its input.
func prepare(c childapp.Config, _ *stream.Config) (*stream.Topology, error) {
	processed, err := mappedCounter(c.Dir + ".processed")
	if err != nil {
		return nil, err
	}
	top := stream.New(appName)
	in := top.Stream(input).Peek(func(stream.Record[int64, int64]) { processed.Add(1) })
	if c.Job == deduplicatingJob {
		in = deduplicated(in)
	}
	in.GroupByKey().Aggregate("counts", func() row { return row{} }, row.count).Updates().Map(row.n).To(counts)
	return top, nil
}

// mappedCounter returns a counter in a memory-mapped file, so that its value survives SIGKILL.
func mappedCounter(path string) (*atomic.Int64, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if err := f.Truncate(8); err != nil {
		return nil, err
	}
	b, err := syscall.Mmap(int(f.Fd()), 0, 8, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		return nil, err
	}
	return (*atomic.Int64)(unsafe.Pointer(&b[0])), nil
}

// A source generates every key once, then random keys. It uses the output's partitioner, so each output partition
// reflects one task.
type source struct {
	partitions int
	home       kgo.TopicPartitioner
	keys, next int64
	rng        *rand.Rand
	age        time.Duration // of the timestamps
}

func newSource(partitions int, keys int64) *source {
	home := kgo.StickyKeyPartitioner(nil).ForTopic(input.Name)
	return &source{partitions: partitions, home: home, keys: keys, rng: rand.New(rand.NewPCG(1, 2))}
}

// Next returns the next record.
func (s *source) Next() (*kgo.Record, error) {
	key := s.next
	if s.next++; key >= s.keys {
		key = s.rng.Int64N(s.keys)
	}
	number, err := serde.Int64.Append(nil, key)
	r := &kgo.Record{Topic: input.Name, Key: number, Value: number, Timestamp: time.Now().Add(-s.age)}
	r.Partition = int32(s.home.Partition(r, s.partitions))
	return r, err
}

// End does nothing: the input has no end.
func (s *source) End() {}

package repartition

import (
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/spill"
)

// laneQueues holds the records of all lanes, and finds the lowest of their heads. A job has a lane for each pair of a writer and a reader,
// and most are empty, so only the others have a queue.
type laneQueues struct {
	pool     *spill.Pool
	byWriter []*laneQueue // nil for an empty lane
	spare    []*laneQueue // empty, but they may still have a buffer
	len      int
	highest  int64 // order time that was put in a lane

	// A leaf of these trees is the minimum over 1<<shift consecutive writers.
	orders     minTree // order time of each lane's first record
	watermarks minTree // the writer's watermark before that record
	shift      uint8
}

// A laneQueue is the unprocessed records of one writer.
type laneQueue struct {
	entries spill.Queue
	head    entryHead
	last    int64 // order time of the last record
}

// From manyWriters on, writers share leaves and spare queues are limited. Both save memory, but take time for each record.
const (
	manyWriters     = 128
	sharedLeafShift = 3
	maxSpareQueues  = 32
)

func newLaneQueues(pool *spill.Pool, writers int32) laneQueues {
	s := laneQueues{pool: pool, highest: eventtime.None}
	if writers >= manyWriters {
		s.shift = sharedLeafShift
	}
	s.grow(int(writers))
	return s
}

func (s *laneQueues) grow(writers int) {
	s.byWriter = append(s.byWriter, make([]*laneQueue, writers-len(s.byWriter))...)
	leaves := (writers-1)>>s.shift + 1
	s.orders, s.watermarks = s.orders.grown(leaves), s.watermarks.grown(leaves)
}

func (s *laneQueues) isEmpty(writer int32) bool { return s.byWriter[writer] == nil }

func (s *laneQueues) push(writer int32, order int64, entry []byte) error {
	q := s.byWriter[writer]
	if q == nil {
		q = s.acquire()
	}
	if err := q.entries.Push(entry); err != nil {
		return err
	}
	q.last, s.highest = order, max(s.highest, order)
	s.len++
	if s.isEmpty(writer) {
		s.byWriter[writer], q.head = q, headOf(entry)
		s.updateLeaf(writer)
	}
	return nil
}

func (s *laneQueues) pop(writer int32) error {
	q := s.byWriter[writer]
	q.entries.Pop()
	s.len--
	if q.entries.Len() == 0 {
		s.byWriter[writer] = nil
		s.release(q)
	} else {
		entry, err := q.entries.Peek()
		if err != nil {
			return err
		}
		q.head = headOf(entry)
	}
	s.updateLeaf(writer)
	return nil
}

func (s *laneQueues) acquire() *laneQueue {
	last := len(s.spare) - 1
	if last < 0 {
		return &laneQueue{entries: *s.pool.NewQueue()}
	}
	q := s.spare[last]
	s.spare = s.spare[:last]
	return q
}

func (s *laneQueues) release(q *laneQueue) {
	if len(s.byWriter) < manyWriters || len(s.spare) < maxSpareQueues {
		s.spare = append(s.spare, q)
	} else {
		q.entries.Clear()
	}
}

func (s *laneQueues) updateLeaf(writer int32) {
	leaf, order, w := writer>>s.shift, eventtime.Infinite, eventtime.Infinite
	for _, q := range s.byWriter[leaf<<s.shift : min(int(leaf+1)<<s.shift, len(s.byWriter))] {
		if q != nil {
			order, w = min(order, q.head.order), min(w, q.head.watermark)
		}
	}
	s.orders.set(leaf, order)
	s.watermarks.set(leaf, w)
}

// lowest returns the lowest rank in the lanes, which must not all be empty.
func (s *laneQueues) lowest() Rank {
	for writer := s.orders.lowest() << s.shift; ; writer++ {
		if q := s.byWriter[writer]; q != nil && q.head.order == s.orders.min() {
			return Rank{q.head.order, writer, q.head.offset}
		}
	}
}

// oldest returns the writer whose first record has the lowest offset, or -1.
func (s *laneQueues) oldest() int32 {
	oldest := -1
	for writer, q := range s.byWriter {
		if q != nil && (oldest < 0 || q.head.offset < s.byWriter[oldest].head.offset) {
			oldest = writer
		}
	}
	return int32(oldest)
}

// close returns all memory and file space to the pool. The heads remain readable.
func (s *laneQueues) close() {
	for _, q := range s.byWriter {
		if q != nil {
			q.entries.Clear()
		}
	}
	for _, q := range s.spare {
		q.entries.Clear()
	}
}

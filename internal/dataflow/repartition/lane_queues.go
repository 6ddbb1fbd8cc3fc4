package repartition

import (
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/spill"
)

// laneQueues holds the records of all lanes, and finds the lowest of their heads. A job has a lane for each pair of a writer and a reader,
// and most are empty, so only the others have a queue.
type laneQueues struct {
	pool    *spill.Pool
	rows    *table       // of Writers; only laneQueues changes row.lane
	spare   []*laneQueue // empty, but they may still have a buffer
	len     int
	highest int64 // order time that was put in a lane

	orders     minTree // order time of each lane's first record
	watermarks minTree // the writer's watermark before that record
}

// A laneQueue is the unprocessed records of one writer.
type laneQueue struct {
	entries spill.Queue
	head    entryHead
	last    int64 // order time of the last record
}

// maxSpareQueues applies from manyWriters on.
const maxSpareQueues = 32

func newLaneQueues(pool *spill.Pool, rows *table) laneQueues {
	s := laneQueues{pool: pool, rows: rows, highest: eventtime.None}
	s.grow(int32(len(*rows)))
	return s
}

func (s *laneQueues) grow(writers int32) {
	*s.rows = s.rows.grown(writers)
	s.orders = newMinTree(*s.rows, func(r *row) int64 {
		if r.lane == nil {
			return eventtime.Infinite
		}
		return r.lane.head.order
	})
	s.watermarks = newMinTree(*s.rows, func(r *row) int64 {
		if r.lane == nil {
			return eventtime.Infinite
		}
		return r.lane.head.watermark
	})
}

// of returns the queue of a writer, or nil if its lane is empty.
func (s *laneQueues) of(writer int32) *laneQueue { return (*s.rows)[writer].lane }

func (s *laneQueues) isEmpty(writer int32) bool { return s.of(writer) == nil }

func (s *laneQueues) push(writer int32, order int64, entry []byte) error {
	q := s.of(writer)
	if q == nil {
		q = s.acquire()
	}
	if err := q.entries.Push(entry); err != nil {
		return err
	}
	q.last, s.highest = order, max(s.highest, order)
	s.len++
	if s.isEmpty(writer) {
		s.rows.own(writer).lane, q.head = q, headOf(entry)
		s.updateHead(writer)
	}
	return nil
}

func (s *laneQueues) pop(writer int32) error {
	q := s.of(writer)
	q.entries.Pop()
	s.len--
	if q.entries.Len() == 0 {
		s.rows.own(writer).lane = nil
		s.release(q)
	} else {
		entry, err := q.entries.Peek()
		if err != nil {
			return err
		}
		q.head = headOf(entry)
	}
	s.updateHead(writer)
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
	if len(*s.rows) < manyWriters || len(s.spare) < maxSpareQueues {
		s.spare = append(s.spare, q)
	} else {
		q.entries.Clear()
	}
}

func (s *laneQueues) updateHead(writer int32) {
	s.orders.update(*s.rows, writer)
	s.watermarks.update(*s.rows, writer)
}

// lowest returns the lowest rank in the lanes, which must not all be empty.
func (s *laneQueues) lowest() Rank {
	writer := s.orders.lowest(*s.rows)
	return Rank{s.orders.min(), writer, s.of(writer).head.offset}
}

// oldest returns the writer whose first record has the lowest offset, or -1.
func (s *laneQueues) oldest() int32 {
	oldest := int32(-1)
	for writer, r := range *s.rows {
		if r.lane != nil && (oldest < 0 || r.lane.head.offset < s.of(oldest).head.offset) {
			oldest = int32(writer)
		}
	}
	return oldest
}

// close returns all memory and file space to the pool. The heads remain readable.
func (s *laneQueues) close() {
	for _, r := range *s.rows {
		if r.lane != nil {
			r.lane.entries.Clear()
		}
	}
	for _, q := range s.spare {
		q.entries.Clear()
	}
}

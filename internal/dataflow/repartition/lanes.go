package repartition

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/spill"
)

// Lanes merges the records of the writers of one partition by Rank. The reader passes it the log in order, through Add and
// Writers.Apply, and asks Next what to do.
//
// The invariant is that each lane is sorted, and that all records in lanes rank above the cut. That is why a Position can tell which
// records were processed without listing the writers. Add refuses a record that would break it. The record then stays unread in the log,
// and is next as soon as it overtakes no record of its own writer:
//
//   - A record below the cut has missed its place. Its writer had said not to wait for it.
//   - A record below the last one of its lane comes from a writer that has restarted under at-least-once. Its lane is emptied first,
//     together with all lower ranks, which also puts it below the cut.
//   - A record without a stamp could be from any writer, so all lanes are emptied first.
type Lanes struct {
	queues  laneQueues
	writers *Writers
	cut     Rank

	refused    Rank // valid if hasRefused
	hasRefused bool
	refusedAt  int64 // the watermark in its stamp
	reread     int64 // the committed Position.Read

	oldest  int32 // the last result of Oldest, which usually remains valid; -1 if not
	entry   []byte
	decoder entryDecoder
}

// UnknownWriter is the Rank.Writer of a record without a stamp.
const UnknownWriter = -1

// NewLanes returns empty lanes that wait for no writer; see Writers.AwaitAll.
func NewLanes(pool *spill.Pool, topic string, partition int32, writers *Writers, at Position) *Lanes {
	l := &Lanes{queues: newLaneQueues(pool, &writers.rows), writers: writers, cut: at.Cut, reread: at.Read, oldest: -1}
	l.decoder.record = kgo.Record{Topic: topic, Partition: partition}
	writers.trackOrder(&l.queues)
	return l
}

// Add copies the next data record of the log into its lane, or skips it if it was processed before the last commit. If taken is false, the
// reader must not read on until Next has returned the record. Either way, r loses its stamp.
func (l *Lanes) Add(r *kgo.Record) (taken bool, err error) {
	if !IsStamped(r) {
		l.refused, l.hasRefused = Rank{r.Timestamp.UnixMilli(), UnknownWriter, r.Offset}, true
		return false, nil
	}
	var s Stamp
	if s, r.Headers[0], err = parseStamp(r); err != nil {
		return false, err
	}
	if int(s.Writer) >= len(l.writers.rows) { // a pattern has lost one of its topics, so nothing waits for this writer
		l.queues.grow(s.Writer + 1)
	}
	l.writers.applyStamp(s)
	rank := Rank{s.Order, s.Writer, r.Offset}
	switch isPassed := !l.cut.Before(rank); {
	case isPassed && r.Offset < l.reread:
	case isPassed || !l.queues.isEmpty(s.Writer) && s.Order < l.queues.of(s.Writer).last:
		l.refused, l.hasRefused, l.refusedAt = rank, true, s.Watermark
	default:
		err = l.push(s, r)
	}
	l.writers.updateAwaited(s.Writer)
	return !l.hasRefused, err
}

// maxKeptEntry is the size in bytes above which the buffer for encoding is not reused.
const maxKeptEntry = 16 << 10

func (l *Lanes) push(s Stamp, r *kgo.Record) error {
	entry := appendEntry(l.entry[:0], s, r)
	if len(entry) <= maxKeptEntry {
		l.entry = entry
	}
	return l.queues.push(s.Writer, s.Order, entry)
}

// A State tells where the next record of a partition is.
type State uint8

// The results of Next.
const (
	Exhausted State = iota // there is none, and no writer has announced one
	Awaited                // further down the log, or not yet written; its rank is at least the one returned
	InLane                 // call Peek and Pop
	InLog                  // it is the one that Add has refused; call Pass when it has been processed
)

// Next returns the rank of the next record. The log has been read up to the offset read. If waits is false, empty lanes are ignored.
func (l *Lanes) Next(read int64, waits bool) (Rank, State) {
	switch {
	case l.hasRefused:
		if w := l.refused.Writer; l.queues.len == 0 || w != UnknownWriter && l.queues.isEmpty(w) {
			return l.refused, InLog
		}
		waits = false // nothing that would end a wait can be read
	case read < l.reread: // raising the cut now would mark unread records as processed
		return l.cut, Awaited
	case l.IsFull():
		waits = false
	}
	next, state := Rank{Time: eventtime.Infinite}, Exhausted
	if l.queues.len > 0 {
		next, state = l.queues.lowest(), InLane
	}
	if !waits {
		return next, state
	}
	if writer, from, ok := l.writers.awaitedBy(next.Time); ok {
		if awaited := (Rank{from, writer, read}); awaited.Before(next) {
			return awaited, Awaited
		}
	}
	return next, state
}

// Holder returns a writer that is not known to have reached the watermark w, and whether the reader should wait to learn more. It should
// not if the writer is silent: it is beyond its backlog, and expects to send nothing up to the order time until. One such writer is
// enough to keep the partition below w, so it does not matter which holder is found.
func (l *Lanes) Holder(w, until int64) (writer int32, isAwaited bool) {
	if l.hasRefused || l.IsFull() {
		return 0, false
	}
	return l.writers.holder(w, until)
}

// Peek returns the first record of a lane. It is valid until Pop.
func (l *Lanes) Peek(writer int32) (*kgo.Record, error) {
	entry, err := l.queues.of(writer).entries.Peek()
	if err != nil {
		return nil, err
	}
	return l.decoder.decode(entry), nil
}

// Stamped returns the watermark in the stamp of the writer's record that Next has returned.
func (l *Lanes) Stamped(writer int32) int64 {
	if l.queues.isEmpty(writer) {
		return l.refusedAt
	}
	return l.queues.of(writer).head.watermark
}

// Pop removes the record for which Next has returned InLane.
func (l *Lanes) Pop(writer int32) error {
	head := &l.queues.of(writer).head
	l.cut = Rank{head.order, writer, head.offset}
	if l.oldest == writer {
		l.oldest = -1
	}
	err := l.queues.pop(writer)
	if l.queues.isEmpty(writer) {
		l.writers.updateAwaited(writer)
		l.decoder.release()
	}
	return err
}

// Pass notes that the record for which Next has returned InLog has been processed.
func (l *Lanes) Pass() { l.hasRefused = false }

// HasRefused reports whether the reader must not read on; see Add.
func (l *Lanes) HasRefused() bool { return l.hasRefused }

// IsFull reports whether the lanes have records and no room for more, which happens only without a scratch file. They then wait for no
// writer, because waiting means reading on. A record that misses its place as a result is below the cut, and so counts as out of order.
func (l *Lanes) IsFull() bool { return l.queues.len > 0 && l.queues.pool.IsFull() }

// Len returns the number of records in all lanes. l may be nil.
func (l *Lanes) Len() int {
	if l == nil {
		return 0
	}
	return l.queues.len
}

// Watermark returns the lowest watermark in the stamps of the lanes' first records. The partition's watermark must not exceed it.
func (l *Lanes) Watermark() int64 { return l.queues.watermarks.min() }

// LowestOrder returns the lowest order time in the lanes, or eventtime.Infinite.
func (l *Lanes) LowestOrder() int64 { return l.queues.orders.min() }

// Oldest returns the lowest offset in the lanes, which must not all be empty, and the leader epoch of that record.
func (l *Lanes) Oldest() (offset int64, epoch int32) {
	if l.oldest < 0 {
		l.oldest = l.queues.oldest()
	}
	head := l.queues.of(l.oldest).head
	return head.offset, head.epoch
}

// Position returns the Read and Cut to commit, if the log has been read up to the given offset.
func (l *Lanes) Position(read int64) (int64, Rank) {
	if l.queues.len == 0 && read >= l.reread {
		return 0, l.cut
	}
	return max(read, l.reread), l.cut
}

// Close returns the memory and file space of the lanes to their pool. Their positions remain readable.
func (l *Lanes) Close() { l.queues.close() }

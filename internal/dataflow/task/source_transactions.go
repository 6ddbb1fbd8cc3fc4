package task

import (
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// sourceTransactions keeps the commits of serial SQL views from splitting a transaction of a captured database.
//
// Each table reaches the task through its own input, at its own pace, and each change has a tablehooks.Mark. The task begins a
// transaction only when all its parts are at the heads of their queues, and then ends it in the same Step. It cannot begin earlier and
// delay the commit instead, because the missing part may be the uncommitted output of the same worker.
//
// The sequences of an input rise, so the lowest transaction waits only for records that have yet to arrive, and a later sequence shows that
// compaction has removed a part. Nothing is stored: a task that opens is at the start of a transaction, unless one was split.
type sourceTransactions struct {
	order  *inputOrder
	log    *slog.Logger
	tables []*capturedInput
}

const (
	// partTimeout is how long, in ms, a transaction waits for a table that delivers nothing. A part can be lost, as when its last record
	// fails, and the table's next change may never come.
	partTimeout = int64(time.Minute / time.Millisecond)
	// waiverTime is how long, in ms, transactions pass an overdue table after the last one that has. A backlog thus flows, whereas a table
	// that has only lost a part is awaited again.
	waiverTime = 5000
	// maxTransactionStep is the time in ms after which a Step ends within a transaction, long before the Kafka transaction times out.
	maxTransactionStep = 5000
)

// A capturedInput has the changes of one table, in the order of their commits.
type capturedInput struct {
	*Input
	source string // the topic of the table
	digest uint32 // of source

	part        queuedPart
	openUntil   int64  // the records below this offset belong to a transaction that has begun
	begun       uint64 // the sequence of the last transaction that has begun with a record of this input
	isAwaited   bool
	dueAt       int64 // when the wait ends
	waivedUntil int64 // see waiverTime; a whole part ends the waiver
}

// A queuedPart is the result of searching a queue for the end of its first part.
type queuedPart struct {
	from, until int64 // the offset of its first record, and that after its last so far
	searched    int   // queued records
	isWhole     bool
}

// newSourceTransactions returns nil unless the task reads captured tables. It leaves out those that are ordered by event time instead, and
// those whose topics have several partitions, and thus several writers.
func newSourceTransactions(t *Task) *sourceTransactions {
	plan := t.cfg.Plan
	if plan.Slice != nil {
		return nil
	}
	s := &sourceTransactions{order: &t.order, log: t.Env.Log}
	for _, in := range t.repartitions {
		if source := capturedTopic(plan, plan.Nodes[in.node]); source != "" && t.cfg.Upstream(in.Topic) == 1 {
			in.staysInQueue = true
			s.tables = append(s.tables, &capturedInput{Input: in.Input, source: source, digest: tablehooks.TopicDigest(source)})
		}
	}
	if len(s.tables) == 0 {
		return nil
	}
	return s
}

func capturedTopic(plan *graph.Plan, source *graph.Node) string {
	if table := plan.SQL.StatementOf(source.Twin); table != nil && table.Serial && source.OrderWaived {
		return table.CapturedTopic
	}
	return ""
}

// isOpen reports whether the task is within a transaction. s may be nil.
func (s *sourceTransactions) isOpen() bool {
	return s != nil && slices.ContainsFunc(s.tables, (*capturedInput).isOpen)
}

// find returns nil unless an input is a captured one.
func (s *sourceTransactions) find(in *Input) *capturedInput {
	if i := slices.IndexFunc(s.tables, func(c *capturedInput) bool { return c.Input == in }); i >= 0 {
		return s.tables[i]
	}
	return nil
}

// blocks reports whether the next record of an input must wait.
func (s *sourceTransactions) blocks(in *Input) bool {
	if s.isOpen() {
		return !slices.ContainsFunc(s.tables, func(c *capturedInput) bool { return c.Input == in && c.isOpen() })
	}
	own := s.find(in)
	if own == nil || own.limit.IsFinal || own.limit.IsDraining { // a drain and a bounded run stop each source where it happens to be
		return false
	}
	mark, isReady := own.headMark(), true
	for _, c := range s.tables {
		if mark.HasOthers() && mark.HasPartIn(c.digest) && !s.hasPart(c, mark.Sequence()) {
			isReady = false // the others are checked too, so that their waits run concurrently
		}
	}
	return !isReady
}

// hasPart reports whether an input offers its whole part of a transaction next, or will not deliver more of it.
func (s *sourceTransactions) hasPart(c *capturedInput, sequence uint64) bool {
	head, now := c.headMark(), s.order.clock
	switch {
	case c.Queued() > 0 && (head == nil || head.Sequence() < sequence):
		return false
	case c.Queued() == 0 && c.begun >= sequence, head != nil && (head.Sequence() > sequence || c.findPart().isWhole):
		return true
	case now < c.waivedUntil:
		c.waivedUntil = now + waiverTime
		return true
	case !c.isAwaited:
		c.isAwaited, c.dueAt = true, now+partTimeout
	case now >= c.dueAt:
		s.log.Warn("the SQL views with consistency = 'serial' have waited a minute for one table's changes in a transaction of the source "+
			"database; the views continue without those changes, and can show parts of transactions while that table is behind; "+
			"check that the table's changes still reach the topic", "topic", c.source)
		c.isAwaited, c.waivedUntil = false, now+waiverTime
		return true
	}
	c.awaitsEvidence = true // a part may be longer than the queue at which fetching pauses
	return false
}

// beforeRecord begins the transaction of the record that the task is about to process, unless one is open.
func (s *sourceTransactions) beforeRecord(in *Input) {
	own := s.find(in)
	if own == nil || s.isOpen() || !isChange(in.peek()) {
		return
	}
	own.isAwaited = false
	mark := own.headMark()
	if mark == nil {
		return
	}
	for _, c := range s.tables {
		if c != own && !mark.HasPartIn(c.digest) {
			continue
		}
		c.isAwaited = false
		if head := c.headMark(); head != nil && head.Sequence() == mark.Sequence() {
			part := c.findPart()
			if c.openUntil, c.begun = part.until, mark.Sequence(); part.isWhole {
				c.waivedUntil = 0
			}
		}
	}
}

func (c *capturedInput) isOpen() bool { return c.next < c.openUntil }

// headMark returns the mark of the next record, or nil.
func (c *capturedInput) headMark() tablehooks.Mark {
	if c.Queued() == 0 {
		return nil
	}
	return markOf(c.peek())
}

// findPart continues the search for the end of the part at the head of the queue. That record must have a mark.
func (c *capturedInput) findPart() queuedPart {
	p, sequence := &c.part, c.headMark().Sequence()
	if from := c.peek().Offset; p.from != from {
		*p = queuedPart{from: from}
	}
	for ; !p.isWhole && p.searched < c.Queued(); p.searched++ {
		r := c.queue[c.first+p.searched]
		if mark := markOf(r); mark != nil && mark.Sequence() == sequence {
			p.until, p.isWhole = r.Offset+1, mark.EndsPart()
		} else {
			p.isWhole = isChange(r)
		}
	}
	return *p
}

// isChange reports whether a record comes from the capture. The others can lie within a part.
func isChange(r *kgo.Record) bool {
	return !r.Attrs.IsControl() && !flow.IsWatermarkRecord(r.Headers) && !flow.IsRedriven(r) && indexOfHeader(r, flow.HeaderRedriven) < 0
}

func indexOfHeader(r *kgo.Record, key string) int {
	return slices.IndexFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == key })
}

func markOf(r *kgo.Record) tablehooks.Mark {
	i := indexOfHeader(r, tablehooks.TransactionHeader)
	if i < 0 || !isChange(r) {
		return nil
	}
	return tablehooks.ParseMark(r.Headers[i].Value)
}

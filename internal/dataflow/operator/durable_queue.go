package operator

import (
	"cmp"
	"container/heap"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
)

// MaxPending is the number of pending records at which a task pauses its input, unless queuedPerCall per call is more.
const MaxPending = 10_000

// durable is a task's MapDurable operator. The store holds the pending records, and the other fields index them. All fields
// belong to the task's goroutine.
type durable struct {
	flow.Cache
	neverFires
	node    int32
	policy  *flow.Policy
	calls   int
	task    *flow.Env
	bind    func(a *attempt) error
	emit    func(c *flow.Context, a *attempt)
	inspect func(key, value []byte, deleted bool) (k, v any, err error)

	store     *store.KeyValue[[]byte]
	changelog *flow.Topic
	scheme    *flow.IdempotencyScheme
	lag       int64 // of the input watermark behind the task's, in ms
	sequence  int64 // of the next record

	last      map[string]*pendingRecord // newest record, by key
	byLimit   pendingHeap               // all records
	byCarried pendingHeap               // all records
	byDue     pendingHeap               // records that wait for a retry
	runnable  []*pendingRecord          // records that wait only for a free slot

	set      *callSet
	memory   callMemory
	life     context.Context // of the calls
	returned []*attempt      // outcomes to handle; each record is the first of its key

	added   awaitingCommit[*pendingRecord]
	settled awaitingCommit[*attempt] // the outcome has changed or deleted the row

	logAt int64 // wall-clock time before which failures are not logged
}

// A pendingRecord is the index entry of a stored record.
type pendingRecord struct {
	rowKey    string
	key       string // the encoded record key
	sequence  int64
	deleted   bool
	since     int64          // wall-clock time of arrival
	next      *pendingRecord // the following record with the same key
	first     bool           // no earlier record of the key is pending
	committed bool
	retries   retryState
	adopted   *attempt // started before the task was reopened; nil once its outcome is handled

	limit, carried, due heapSlot
}

// awaitingCommit collects items until the commit that includes them has succeeded.
type awaitingCommit[T any] struct {
	items   []T
	flushed int
}

func (w *awaitingCommit[T]) flush() { w.flushed = len(w.items) }

func (w *awaitingCommit[T]) commit(f func(T)) {
	for _, item := range w.items[:w.flushed] {
		f(item)
	}
	w.items, w.flushed = slices.Delete(w.items, 0, w.flushed), 0
}

func (op *durable) open(d store.Descriptor) error {
	t := op.task
	part, log, _, err := t.Store(int(op.node), d)
	if err != nil {
		return err
	}
	if op.store, err = store.OpenKeyValue[[]byte](part, log, serde.Bytes); err != nil {
		return err
	}
	if op.changelog, err = t.Out.Topic(t.App + "-" + op.name() + "-changelog"); err != nil {
		return err
	}
	op.Cache, op.scheme, op.lag = op.store, t.IdempotencyScheme(int(op.node)), t.Delays[int(op.node)]
	op.last = map[string]*pendingRecord{}
	scope := t.CallScope()
	if op.set, _ = scope.Calls[op.node].(*callSet); op.set == nil {
		op.set = &callSet{}
	}
	op.life, scope.Calls[op.node] = scope.Life, op.set
	op.memory.open(t)
	t.Register(op)
	return op.load()
}

// load indexes the restored records. They are committed, so their calls may start at once.
func (op *durable) load() error {
	var all []*pendingRecord
	var bad error
	err := op.store.All(func(rowKey string, r *store.Row[[]byte]) bool {
		p, err := parsePendingKey(rowKey)
		var stored storedRecord
		if err == nil {
			stored, err = decodeStoredRecord(r)
		}
		if err != nil {
			bad = op.corrupt(rowKey, err)
			return false
		}
		op.describe(p, &stored)
		all = append(all, p)
		return true
	})
	if err = cmp.Or(err, bad); err != nil {
		return err
	}
	slices.SortStableFunc(all, func(a, b *pendingRecord) int { return cmp.Compare(a.sequence, b.sequence) })
	op.set.adopt(all)
	for _, a := range op.set.latest {
		op.memory.add(a.claim.input + a.claim.result)
	}
	for _, p := range all {
		op.index(p)
		op.markCommitted(p)
	}
	return nil
}

func (op *durable) name() string { return op.task.Names[op.node] }

func (op *durable) corrupt(rowKey string, err error) error {
	return fmt.Errorf("operator %s: cannot decode the pending record under state store key %q: %w", op.name(), rowKey, err)
}

// add stores the current record.
func (op *durable) add(c *flow.Context, key, value []byte) {
	stored := captureRecord(c, op.limitOf(c))
	stored.since, stored.idempotencyKey = op.task.Now(), op.idempotencyKey(c)
	p := newPendingRecord(key, op.sequence, c.Deleted)
	headers := stored.encode()
	size := flow.RecordSize(flow.View(p.rowKey), value, headers) + rowOverhead
	if op.changelog.MaxBytes > 0 && size > int(op.changelog.MaxBytes) {
		c.Reject(op.policy, op.node, flow.TooLarge, fmt.Errorf("MapDurable cannot store a record until its call completes: "+
			"together with its input record it has %d bytes, but topic %s accepts at most %d (max.message.bytes); "+
			"raise that setting of the topic and then restart the job, or make the record smaller",
			size, op.changelog.Name, op.changelog.MaxBytes), 1)
		return
	}
	if err := op.put(p, c.Time, headers, value); err != nil {
		c.Fail(err)
		return
	}
	op.describe(p, &stored)
	op.index(p)
	op.added.items = append(op.added.items, p)
}

// limitOf returns the task watermark up to which the operators downstream may fire while the current record is pending. It is just below
// the carried watermark if the record's time is in doubt; see dueOf.
func (op *durable) limitOf(c *flow.Context) int64 {
	limit := flow.Shift(c.Carried, op.lag)
	if c.Due != math.MinInt64 && c.Due < flow.Behind(c.Time, op.task.DueBound) {
		limit = flow.Behind(limit, 1)
	}
	if fired := c.FiredAt(op.node); fired > flow.Shift(c.Carried, op.lag) {
		return fired
	}
	return limit
}

// dueOf returns flow.Context.Due for the result of a record, which follows all earlier results of its key. A timer downstream that would
// have fired before the record is therefore due for the result, however long the calls of other keys hold back the watermark.
func (op *durable) dueOf(stored *storedRecord, ms int64) int64 {
	if stored.limit < flow.Shift(stored.carried, op.lag) {
		return stored.limit
	}
	return max(stored.limit, flow.Behind(ms, op.task.DueBound))
}

// rowOverhead covers the encoding of a row, and the growth of its retryState.
const rowOverhead = 64

// idempotencyKey prefers the derived key, which also survives a redrive. A record without a stable identity gets a random
// one: no call sees it before it is committed. A saved input keeps the key of its failed call.
func (op *durable) idempotencyKey(c *flow.Context) string {
	if key := c.SavedIdempotencyKey(op.node); key != "" {
		return key
	}
	if op.scheme.Unavailable == "" {
		if key, err := c.IdempotencyKey(op.scheme); err == nil {
			return key
		}
	}
	var id uuid.UUID
	binary.BigEndian.PutUint64(id[:8], op.task.Random())
	binary.BigEndian.PutUint64(id[8:], op.task.Random())
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80 // version 4
	return id.String()
}

func (op *durable) put(p *pendingRecord, ms int64, headers []kgo.RecordHeader, value []byte) error {
	r, _, err := op.store.Upsert(flow.View(p.rowKey))
	if err != nil {
		return err
	}
	r.Value, r.Time, r.Headers = value, ms, headers
	op.store.Touch(r)
	return nil
}

// describe copies the fields that scheduling needs into the index entry.
func (op *durable) describe(p *pendingRecord, stored *storedRecord) {
	p.since, p.retries = stored.since, stored.retries
	p.carried.value = flow.Shift(stored.carried, op.lag)
	p.limit.value = max(p.carried.value, stored.limit)
}

func (op *durable) index(p *pendingRecord) {
	if previous := op.last[p.key]; previous != nil {
		previous.next = p
	} else {
		p.first = true
	}
	op.last[p.key], op.sequence = p, p.sequence+1
	op.byLimit.add(&p.limit, p)
	op.byCarried.add(&p.carried, p)
}

func (op *durable) markCommitted(p *pendingRecord) {
	p.committed = true
	op.schedule(p)
}

// schedule queues the next attempt for p, if p is committed and the first of its key.
func (op *durable) schedule(p *pendingRecord) {
	switch {
	case !p.first || !p.committed:
	case p.adopted != nil:
		if p.adopted.returned { // otherwise Step queues it when it returns
			op.returned = append(op.returned, p.adopted)
		}
	case p.retries.attempts > 0:
		p.due.value = p.retries.due
		op.byDue.add(&p.due, p)
	default:
		op.runnable = append(op.runnable, p)
	}
}

// finish removes a record whose outcome has been emitted.
func (op *durable) finish(a *attempt) error {
	p := a.pending
	op.byLimit.remove(&p.limit)
	op.byCarried.remove(&p.carried)
	if p.next == nil {
		delete(op.last, p.key)
	} else {
		p.next.first = true
		op.schedule(p.next)
	}
	op.settled.items = append(op.settled.items, a)
	_, err := op.store.Delete(flow.View(a.pending.rowKey))
	return err
}

// Node implements flow.Stateful.
func (op *durable) Node() int { return int(op.node) }

// Flush implements flow.Stateful. It does not wait for calls.
func (op *durable) Flush(_ *flow.Context, commit, _ int64) error {
	op.added.flush()
	op.settled.flush()
	return op.store.Flush(commit, nil)
}

// Committed implements flow.Cache.
func (op *durable) Committed(commit int64, pos store.Position) {
	op.store.Committed(commit, pos)
	op.added.commit(op.markCommitted)
	op.settled.commit(func(a *attempt) {
		op.set.release(a)
		op.memory.release(a.claim)
	})
}

// Pending implements flow.Durable.
func (op *durable) Pending() int { return len(op.byLimit) }

// Full implements flow.Durable.
func (op *durable) Full() bool { return len(op.byLimit) >= max(MaxPending, queuedPerCall*op.calls) }

// Limit implements flow.Durable.
func (op *durable) Limit() int64 { return op.byLimit.lowest() }

// Carried implements flow.Durable.
func (op *durable) Carried() int64 { return op.byCarried.lowest() }

// Stats implements flow.Durable.
func (op *durable) Stats() flow.CallStats {
	s := flow.CallStats{Running: op.set.running, Retrying: len(op.byDue)}
	s.Queued = max(len(op.byLimit)-s.Running-s.Retrying, 0)
	now := op.task.Now()
	for _, slot := range op.byLimit {
		s.OldestMs = max(s.OldestMs, now-slot.record.since)
	}
	return s
}

// A pendingHeap is a min-heap from which any record can be removed.
type pendingHeap []*heapSlot

// A heapSlot is the place of a record in one pendingHeap.
type heapSlot struct {
	value  int64
	index  int
	record *pendingRecord
}

func (h *pendingHeap) add(s *heapSlot, p *pendingRecord) {
	s.record = p
	heap.Push(h, s)
}

func (h *pendingHeap) remove(s *heapSlot) { heap.Remove(h, s.index) }

func (h pendingHeap) lowest() int64 {
	if len(h) == 0 {
		return math.MaxInt64
	}
	return h[0].value
}

func (h pendingHeap) Len() int           { return len(h) }
func (h pendingHeap) Less(i, j int) bool { return h[i].value < h[j].value }

func (h pendingHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *pendingHeap) Push(x any) {
	s := x.(*heapSlot)
	s.index = len(*h)
	*h = append(*h, s)
}

func (h *pendingHeap) Pop() any {
	last := len(*h) - 1
	s := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return s
}

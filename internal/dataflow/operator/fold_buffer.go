package operator

import (
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/window"
)

// A fold is the metadata of the records that share an accumulator. Their greatest time is the one that a row would get. With their least
// carried watermark, the result is late only if all of them are.
type fold struct {
	key           string // the record key, and a suffix that separates windows
	keyBytes      int    // of the record key
	records       int64  // 0 if the accumulator is unused
	time, carried int64
	window        window.Span
	headers       []kgo.RecordHeader
}

// A foldBuffer folds the records of each key until the next flush. A typed shell holds the accumulators, each in a row that begins with a
// fold. For each record, it calls mode and rowOf, adds the value, and calls added.
type foldBuffer struct {
	commitBuffer
	headerInterner
	bypass
	limitChecker
	env      *flow.Env
	partials *partialSender // nil unless it emits partial aggregates

	// Set by the shell. at appends the row if it is the next one.
	at   func(i int) *fold
	emit func(c *flow.Context, i int)

	current flow.Combining // changes only while the buffer is empty
	key     []byte         // scratch
}

const (
	// maxFoldBytes is the heap size at which an accumulator is emitted early. It leaves room below Kafka's default record size, because the
	// size is an estimate, and is taken only when the number of records has doubled.
	maxFoldBytes = 128 << 10
	// minSizedRecords is the number of records at which an accumulator is first measured.
	minSizedRecords = 16
)

func newFoldBuffer(t *flow.Env, node int32, rows any, target *flow.PartialTarget) *foldBuffer {
	b := &foldBuffer{commitBuffer: newCommitBuffer(node, rows), env: t}
	if target != nil {
		b.partials = &partialSender{target: target}
	}
	t.Register(b)
	return b
}

// mode returns how to treat the current record.
func (b *foldBuffer) mode() flow.Combining {
	switch {
	case len(b.index) > 0:
	case b.env.AtLeastOnce, b.partials != nil && b.partials.target.Failed.Load():
		// Without transactions, output is visible before the commit. Holding it would add latency, and hide changes that a failed attempt
		// has published.
		b.current = flow.Off
	case b.env.ForcedCombining != nil:
		b.current = b.env.ForcedCombining()
	default:
		b.current = b.bypass.next()
	}
	return b.current
}

// needsOrigin reports whether the current record must keep its own metadata: a repair, which may return, and one that the topic rejects
// for its dead letter. In an accumulator, its time would also make the topic reject the other records. to may be nil.
func (b *foldBuffer) needsOrigin(c *flow.Context, to *flow.Topic) bool {
	if to != nil {
		if _, rejection := b.checkLimits(c, to, flow.Bytes(b.key), nil); rejection != nil {
			return true
		}
	}
	return c.IsRepair()
}

// rowOf returns the row for b.key, of which the first keyBytes are the record key.
func (b *foldBuffer) rowOf(keyBytes int) (i int) {
	key := unsafe.String(unsafe.SliceData(b.key), len(b.key)) // valid until added has emitted the row
	if b.current == flow.Buffered {
		var ok bool
		if i, ok = b.find(b.key); ok {
			return i
		}
		i = len(b.index)
		key = b.insert(b.key)
	}
	f := b.at(i)
	f.key, f.keyBytes = key, keyBytes
	return i
}

// added notes that the current record has been added to row i, whose metadata is f.
func (b *foldBuffer) added(c *flow.Context, i int, f *fold) {
	existed := f.records > 0
	if !existed {
		f.time, f.carried, f.window = c.Time, c.Carried, c.Window
	}
	f.records, f.time, f.carried = f.records+1, max(f.time, c.Time), min(f.carried, c.Carried)
	if len(f.headers)+len(c.Headers) > 0 {
		f.headers = b.linked(f.headers, c.Headers, existed)
	}
	hasDoubled := f.records >= minSizedRecords && f.records&(f.records-1) == 0
	if b.current != flow.Buffered || hasDoubled && deepcopy.HeapSize(b.rows.Index(i)) > maxFoldBytes {
		b.emitRow(c, i)
	}
}

// emitRow forwards the accumulator of a row, unless it is unused.
func (b *foldBuffer) emitRow(c *flow.Context, i int) {
	f := b.at(i)
	if f.records == 0 {
		return
	}
	if b.current == flow.Buffered {
		b.bypass.folded(f.records)
	}
	before := *c
	c.Time, c.Carried, c.Window, c.Headers, c.Deleted = f.time, f.carried, f.window, f.headers, false
	c.NullKey, c.RawKey, c.Source = false, flow.Bytes(flow.View(f.key[:f.keyBytes])), nil
	if b.partials == nil {
		b.emit(c, i)
	} else {
		b.partials.begin(c, f.records)
		b.emit(c, i)
		b.partials.end(c)
	}
	before.Err, f.records, f.headers = c.Err, 0, nil
	*c = before
}

// Flush implements flow.Stateful.
func (b *foldBuffer) Flush(c *flow.Context, _, _ int64) error {
	for i := 0; i < len(b.index) && c.Err == nil; i++ {
		began := c.Env.Emitted.Begin()
		b.emitRow(c, i)
		c.Env.Emitted.End(began)
	}
	b.reset()
	b.bypass.decide()
	return c.Err
}

package operator

import (
	"fmt"
	"math"
	"math/bits"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/eventid"
	"github.com/weirstream/weir/internal/data/joindef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// A Joiner holds the user functions that compute join results. Left and Right handle unmatched records, and are nil if
// the join does not emit those for that side.
type Joiner[L, R, O any] struct {
	Pair  func(L, R) O
	Left  func(L) O
	Right func(R) O
	Where func(L, R) bool // interval joins only: an extra condition for a match; nil if there is none
}

// A JoinSpec configures a stream-stream join.
type JoinSpec[K, L, R, O any] struct {
	Node       int32
	Policy     *flow.Policy
	Descriptor store.Descriptor
	Key        serde.Serde[K]
	Left       serde.Serde[L]
	Right      serde.Serde[R]
	Window     joindef.Window
	Kind       joindef.Kind
	Joiner     Joiner[L, R, O]
	Delay      int64 // lag of the input watermark behind the task's, in ms
	Next       flow.Push[K, O]

	EventIDName string // see pairHeaders; empty if a pair keeps the event ID of its left record
}

// A Join is a windowed stream-stream join. Both sides share one buffer, so unmatched records are emitted in a
// deterministic order.
type Join[K, L, R, O any] struct {
	base[K, L, joinRecord[L, R]]
	closing
	store            *store.Join
	rows             joinRowDecoder[joinRecord[L, R]]
	window           joindef.Window
	kind             joindef.Kind
	joiner           Joiner[L, R, O] // passes copies to the user's functions
	ownedPair        func(L, R) O    // the user's Pair; nil if a match may call user functions more than once
	left             joinValues[L]
	right            joinValues[R]
	self             bool // both inputs are one stream, which is buffered on the left side
	next             flow.Push[K, O]
	eventIDName      string
	outputLag        int64 // watermark lag added by the join, in ms
	step             int64 // granularity of buffer expiry in ms; 1 expires rows immediately
	reportedDeadline int64 // earliest deadline reported to the task

	record  joinRecord[L, R] // the current record; a local variable would escape to the heap
	encoded []byte           // its encoding
	matches int              // number of its matches
	given   bool             // a user function has received its value instead of a copy
}

// NewJoin creates a task's stream-stream join. Feed it with PushLeft and PushRight.
func NewJoin[K, L, R, O any](t *flow.Env, s JoinSpec[K, L, R, O]) (*Join[K, L, R, O], error) {
	return newJoin(t, s, [2]int64{s.Window.ReachMs(joindef.Left), s.Window.ReachMs(joindef.Right)})
}

// NewSelfJoin creates a task's inner join of a stream with itself. Each record is buffered once, on the left side. L and R must be
// the same type; a single type parameter would compile the join a second time for every join of two streams.
func NewSelfJoin[K, L, R, O any](t *flow.Env, s JoinSpec[K, L, R, O]) (flow.Push[K, L], error) {
	reach := max(s.Window.ReachMs(joindef.Left), s.Window.ReachMs(joindef.Right))
	op, err := newJoin(t, s, [2]int64{reach, reach})
	if err != nil {
		return nil, err
	}
	op.self, op.right.serde = true, any(op.left.serde).(serde.Serde[R])
	asRight := any(func(v L) L { return v }).(func(L) R)
	return func(c *flow.Context, k K, v L) { op.pushSelf(c, k, joinRecord[L, R]{left: v, right: asRight(v)}) }, nil
}

func newJoin[K, L, R, O any](t *flow.Env, s JoinSpec[K, L, R, O], reach [2]int64) (*Join[K, L, R, O], error) {
	part, log, progress, err := t.Store(int(s.Node), s.Descriptor)
	if err != nil {
		return nil, err
	}
	quiet := [2]bool{!s.Kind.Keeps(joindef.Left), !s.Kind.Keeps(joindef.Right)}
	rows, err := store.OpenJoin(part, log, store.Wait{Reach: reach, Grace: s.Window.GraceMs(), Quiet: quiet}, progress)
	if err != nil {
		return nil, err
	}
	op := &Join[K, L, R, O]{
		base: base[K, L, joinRecord[L, R]]{Spec: Spec[K, L, joinRecord[L, R]]{
			Node: s.Node, Policy: s.Policy, Descriptor: s.Descriptor, Key: s.Key, Value: joinRecordSerde[L, R]{s.Left, s.Right},
			Delay: s.Delay,
		}},
		closing: closing{rows}, store: rows, window: s.Window, kind: s.Kind, next: s.Next, eventIDName: s.EventIDName,
		left: newJoinValues(s.Left), right: newJoinValues(s.Right),
		outputLag: s.Window.HoldMs(s.Kind), step: 1, reportedDeadline: math.MaxInt64,
	}
	op.rows.store, op.rows.serde = rows, op.Spec.Value
	op.joiner = joinerOnCopies(s.Joiner, op.left.copy, op.right.copy)
	if s.Joiner.Where == nil && s.Policy != nil && s.Policy.Retry == 0 {
		op.ownedPair = s.Joiner.Pair
	}
	if s.Kind == joindef.Inner { // expiry can be batched: it emits nothing, and watermarks decide matches
		op.step = 1 << bits.Len64(uint64(max(reach[0], reach[1])/64))
	}
	t.Register(op)
	return op, nil
}

// PushLeft processes a record of the left stream.
func (op *Join[K, L, R, O]) PushLeft(c *flow.Context, k K, v L) {
	op.push(c, k, joinRecord[L, R]{left: v})
}

// PushRight processes a record of the right stream.
func (op *Join[K, L, R, O]) PushRight(c *flow.Context, k K, v R) {
	op.push(c, k, joinRecord[L, R]{right: v, side: joindef.Right})
}

func (op *Join[K, L, R, O]) push(c *flow.Context, k K, w joinRecord[L, R]) {
	current := joindef.Row{Side: w.side, Time: c.Time, Carried: c.Carried}
	if !op.admit(c, k, w, op.window.Late(current) || op.expiredInTask(c, current)) {
		return
	}
	if c.Replays(op.Spec.Node) {
		op.replay(c, k, current)
		return
	}
	hasLostPartners := op.hasLostPartners(c, current)
	if hasLostPartners && c.ReturnUnlessForced(op.Spec.Node, flow.Late, flow.MayLackMatches) {
		return
	}
	if op.emitMatches(c, k, current) && op.kind.Keeps(current.Side) {
		op.encoded[0] |= isMatched
	}
	if c.Err == nil {
		op.buffer(c, current)
	}
	if hasLostPartners {
		c.KeepLate(op.Spec.Node, flow.MayMissPartners)
	}
}

// hasLostPartners reports whether the earliest record that could match the current one had expired before it.
func (op *Join[K, L, R, O]) hasLostPartners(c *flow.Context, current joindef.Row) bool {
	expired := max(current.Carried, op.fired(c))
	if current.Time >= expired {
		return false
	}
	earliest, _ := op.window.Range(current.Side, current.Time)
	return op.window.OverAt(current.Side.Other(), earliest) <= expired
}

// pushSelf processes a record as both left and right input.
func (op *Join[K, L, R, O]) pushSelf(c *flow.Context, k K, w joinRecord[L, R]) {
	left := joindef.Row{Side: joindef.Left, Time: c.Time, Carried: c.Carried}
	right := joindef.Row{Side: joindef.Right, Time: c.Time, Carried: c.Carried}
	lateLeft := op.window.Late(left) || op.expiredInTask(c, left)
	lateRight := op.window.Late(right) || op.expiredInTask(c, right)
	if !op.admit(c, k, w, lateLeft && lateRight) {
		return
	}
	if c.Replays(op.Spec.Node) {
		op.replay(c, k, left, right)
		return
	}
	hasLostPartners := op.hasLostPartners(c, left) || op.hasLostPartners(c, right)
	if hasLostPartners && c.ReturnUnlessForced(op.Spec.Node, flow.Late, flow.MayLackMatches) {
		return
	}
	if !lateLeft {
		op.emitMatches(c, k, left)
	}
	if c.Err != nil {
		return
	}
	op.matches = 1                                      // the value is still needed, so no user function may take it from the buffer
	if op.buffer(c, left); !lateRight && c.Err == nil { // the record may match itself
		op.emitMatches(c, k, right)
	}
	if hasLostPartners {
		c.KeepLate(op.Spec.Node, flow.MayMissPartners)
	}
}

// replay emits the one pair that failed for a redriven record, which is already buffered. The record is late if the
// other record of the pair has expired.
func (op *Join[K, L, R, O]) replay(c *flow.Context, k K, sides ...joindef.Row) {
	for _, current := range sides {
		if op.emitMatches(c, k, current) || c.Err != nil {
			return
		}
	}
	c.Discard(op.Spec.Node, flow.Late, flow.TooLate)
}

// pairID returns the Context.Pair of a match with other, the nth buffered record with its timestamp. It is never 0.
func pairID(c *flow.Context, other joindef.Row, nth int) uint64 {
	id := flow.PartOf(flow.PartOf(c.Part, 0)^c.Via, int(other.Side))
	return flow.PartOf(flow.PartOf(id, 0)^uint64(other.Time), nth) | 1<<63
}

// expiredInTask reports whether a record's join window has closed in this task. That precedes its carried watermark
// only after an input was idle.
func (op *Join[K, L, R, O]) expiredInTask(c *flow.Context, current joindef.Row) bool {
	return op.window.OverAt(current.Side, current.Time) <= op.fired(c) || op.store.ClosedAt(int(current.Side), current.Time)
}

// admit makes w the current record. It drops and counts late records and those with a null key or value. The record is
// encoded now, because a user function may change its value.
func (op *Join[K, L, R, O]) admit(c *flow.Context, k K, w joinRecord[L, R], late bool) bool {
	key, ok := op.requireKeyAndValue(c, k)
	if !ok {
		return false
	}
	if late {
		c.Discard(op.Spec.Node, flow.Late, flow.TooLate)
		return false
	}
	w.lag = c.Time - c.Carried
	op.record, op.matches, op.given = w, 0, false
	var err error
	if op.encoded, err = op.Spec.Value.Append(op.encoded[:0], w); err != nil {
		c.Fail(op.store.Fail(fmt.Sprintf("encode the value of key %q", key), err))
		return false
	}
	op.store.Select(key)
	return true
}

// emitMatches joins the current record with each buffered match, in event-time order, and reports whether there was one.
func (op *Join[K, L, R, O]) emitMatches(c *flow.Context, k K, current joindef.Row) (found bool) {
	lo, hi := op.window.Range(current.Side, current.Time)
	side := current.Side.Other()
	if op.self {
		side = joindef.Left
	}
	if op.store.Seek(int(side), lo, hi); !op.store.More() {
		return false
	}
	ms, carried, headers, span := c.Time, c.Carried, c.Headers, c.Window
	outerPair, replays := c.Pair, c.Replays(op.Spec.Node)
	var fanOut flow.FanOut
	for previous, nth := int64(0), -1; c.Err == nil; {
		r, lag, value := op.nextRow(c)
		if r == nil {
			break
		}
		if nth++; r.Time != previous {
			previous, nth = r.Time, 0
		}
		other := joindef.Row{Side: current.Side.Other(), Time: r.Time, Carried: r.Time - lag}
		if c.Pair = pairID(c, other, nth); replays && c.Pair != c.Route().Site.Pair {
			continue
		}
		if op.window.Late(other) || !op.window.Meet(current, other) {
			continue
		}
		c.Headers = op.pairHeaders(current, headers, r, value)
		_, c.Carried = joindef.Pair(current, other, op.outputLag)
		c.Time, c.Window = op.window.PairTime(current, other), window.Span{}
		found = op.emitPair(c, k, current.Side, r, value) || found
		fanOut.Add(c, op.Spec.Node, 1)
	}
	c.Time, c.Carried, c.Headers, c.Window, c.Pair = ms, carried, headers, span, outerPair
	return found
}

// pairHeaders returns the headers of the left record of a pair. An event ID among them is derived from both records, whichever has arrived
// first, because a consumer that deduplicates would otherwise keep only one pair of each left record.
func (op *Join[K, L, R, O]) pairHeaders(
	current joindef.Row, headers []kgo.RecordHeader, other *store.JoinRow, otherValue []byte,
) []kgo.RecordHeader {
	left := headers
	if current.Side == joindef.Right {
		left = op.store.Headers()
	}
	switch {
	case len(left) == 0 || op.eventIDName == "" || eventid.Of(left) == nil:
		return left
	case current.Side == joindef.Left:
		return eventid.ForPair(left, op.eventIDName, op.store.Headers(), other.Time, otherValue)
	}
	_, value, _ := splitJoinRecord(op.encoded) // admit has just encoded it
	return eventid.ForPair(left, op.eventIDName, headers, current.Time, value)
}

// nextRow returns the next candidate for a match with its lag and encoded value. It returns nil at the end, or after
// failing the task.
func (op *Join[K, L, R, O]) nextRow(c *flow.Context) (r *store.JoinRow, lag int64, value []byte) {
	r, err := op.store.Next()
	if r != nil {
		if lag, value, err = splitJoinRecord(r.Value); err != nil {
			err = op.store.Undecodable(r.Key, err)
		}
	}
	if err != nil {
		c.Fail(err)
		return nil, 0, nil
	}
	return r, lag, value
}

// emitPair joins the current record, which is on the given side, with a buffered row. It reports whether they match.
func (op *Join[K, L, R, O]) emitPair(c *flow.Context, k K, side joindef.Side, r *store.JoinRow, value []byte) bool {
	left, right, owned := op.record.left, op.record.right, op.ownedPair != nil
	var err error
	if side == joindef.Left {
		right, err = op.right.read(op.store, r, value, owned)
	} else {
		left, err = op.left.read(op.store, r, value, owned)
	}
	if err != nil {
		c.Fail(op.store.Undecodable(r.Key, err))
		return false
	}
	evaluated := true
	if op.joiner.Where != nil {
		var matches bool
		if matches, evaluated = op.where(c, left, right); evaluated && !matches {
			return false
		}
	}
	if op.matches++; op.kind.Keeps(side.Other()) {
		op.store.MarkMatched()
	}
	if !evaluated { // the records may match, so neither is reported as unmatched
		return true
	}
	pair := op.joiner.Pair
	if owned {
		// A record with one match is unlikely to get many more, so its value is not worth a copy.
		pair, op.given = op.ownedPair, op.matches == 1 && !op.self && !op.store.More()
		if !op.given && side == joindef.Left {
			left = op.left.copy.Of(left)
		} else if !op.given {
			right = op.right.copy.Of(right)
		}
	}
	if o, ok := op.pair(c, pair, left, right); ok {
		op.next(c, k, o)
	}
	return true
}

// where evaluates the predicate under the error policy.
func (op *Join[K, L, R, O]) where(c *flow.Context, left L, right R) (matches, ok bool) {
	return call(c, op.Policy, op.Spec.Node, func(l L) bool { return op.joiner.Where(l, right) }, left)
}

// pair calls the joiner under the error policy. The fast path avoids a closure.
func (op *Join[K, L, R, O]) pair(c *flow.Context, f func(L, R) O, left L, right R) (o O, ok bool) {
	c.Operator = op.Spec.Node
	if op.Policy.Action == flow.Stop && op.Policy.Retry == 0 && c.Env.Watch == nil {
		return f(left, right), true
	}
	return call(c, op.Policy, op.Spec.Node, func(l L) O { return f(l, right) }, left)
}

// buffer stores the current record until its join window closes.
func (op *Join[K, L, R, O]) buffer(c *flow.Context, current joindef.Row) {
	headers, used := c.Headers, op.matches > 0 && !op.given
	if current.Side == joindef.Right && !op.kind.Keeps(joindef.Right) { // a pair has the headers of the left record
		headers = eventid.Only(headers)
	}
	var decoded any
	switch {
	case op.given:
	case current.Side == joindef.Left:
		decoded = op.left.toKeep(op.record.left)
	default:
		decoded = op.right.toKeep(op.record.right)
	}
	if err := op.store.Add(int(current.Side), current.Time, headers, op.encoded, decoded, used); err != nil {
		c.Fail(err)
		return
	}
	if d := op.roundUpToStep(op.window.OverAt(current.Side, current.Time)); d < op.reportedDeadline {
		op.reportedDeadline = d
		c.Env.LowerDeadline(int(op.Spec.Node), d)
	}
}

// roundUpToStep rounds w up to a multiple of op.step.
func (op *Join[K, L, R, O]) roundUpToStep(w int64) int64 {
	if over := w & (op.step - 1); over > 0 && w < math.MaxInt64-op.step {
		return w - over + op.step
	}
	return w
}

// Deadline implements flow.Stateful. It updates op.reportedDeadline, because the store can discard rows that emit
// nothing, and so raise the deadline, without a call to Fire.
func (op *Join[K, L, R, O]) Deadline() int64 {
	op.reportedDeadline = op.roundUpToStep(op.closing.Deadline())
	if op.window == joindef.Forever() { // the infinite watermark at the end of a bounded run must not expire its rows
		return math.MaxInt64
	}
	return op.reportedDeadline
}

// NextResult implements flow.Stateful.
func (op *Join[K, L, R, O]) NextResult() int64 {
	if op.kind == joindef.Inner {
		return math.MaxInt64
	}
	return op.store.NextVisit()
}

// Fire implements flow.Stateful. It expires buffered records and emits the unmatched ones of an outer side.
func (op *Join[K, L, R, O]) Fire(c *flow.Context, watermark int64, limit int) (bool, error) {
	if op.window == joindef.Forever() {
		return false, nil
	}
	if watermark != math.MaxInt64 {
		watermark &^= op.step - 1
	}
	return op.store.Close(watermark, limit, func(r *store.JoinRow) error { return op.emitUnmatched(c, r) })
}

// emitUnmatched emits the outer join result for a record that had no match.
func (op *Join[K, L, R, O]) emitUnmatched(c *flow.Context, row *store.JoinRow) error {
	r, err := op.rows.decode(row)
	if err != nil {
		return err
	}
	if start, ok := c.Env.Starts[op.Node()]; ok {
		if earliest, _ := op.window.Range(r.Value.side, r.Start); earliest < start.Input { // its match may precede the store's input
			c.Drop(op.Spec.Node, flow.Partial)
			return nil
		}
	}
	carried := op.window.Alone(r.Value.side, r.Start, op.outputLag)
	unmatched := func(c *flow.Context, k K, w joinRecord[L, R]) {
		o, ok := call(c, op.Policy, op.Spec.Node, func(w *joinRecord[L, R]) O {
			if w.side == joindef.Left {
				return op.joiner.Left(w.left)
			}
			return op.joiner.Right(w.right)
		}, &w)
		if ok {
			op.next(c, k, o)
		}
	}
	return op.emit(c, unmatched, row.Key, r, r.Start, carried, window.Span{}, false)
}

// Flush implements flow.Stateful.
func (op *Join[K, L, R, O]) Flush(_ *flow.Context, commit, _ int64) error {
	return op.store.Flush(commit)
}

// Resume implements flow.Stateful.
func (op *Join[K, L, R, O]) Resume() int64 { return op.store.Resume() }

// Each implements flow.Stateful. It yields the buffered values, with each event time as a 1 ms window.
func (op *Join[K, L, R, O]) Each(f func(key any, w window.Span, value any) bool) error {
	span := func(r *store.Row[joinRecord[L, R]]) window.Span { return window.Millis(r.Start, r.Start+1) }
	return op.each(op.rows.all, func(key any, w window.Span, value any) bool {
		if buffered := value.(joinRecord[L, R]); buffered.side == joindef.Right {
			return f(key, w, buffered.right)
		} else {
			return f(key, w, buffered.left)
		}
	}, span)
}

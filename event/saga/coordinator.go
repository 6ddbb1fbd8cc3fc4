package saga

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// The names of the coordinator's state variables are stored, and streamrun queries them.
const (
	progressVariable = "saga"
	dataVariable     = "data"
	stuckVariable    = "stuck-sagas"
	timerVariable    = "due"
)

// Limits of what is copied into every row and command.
const (
	maxEnvelopeBytes = 16 << 10
	maxTraceBytes    = 512 // per header; the length that W3C Trace Context requires to be propagated
)

var timeoutsTag = stream.NewTag[[]byte]("timeouts")

// An input is a start or a record of the reply topic.
type input[S any] struct {
	Data    S
	Message []byte
	IsStart bool
}

func startInput[S any](data S) input[S]       { return input[S]{Data: data, IsStart: true} }
func replyInput[S any](value []byte) input[S] { return input[S]{Message: value} }

// A coordinator runs the sagas of one task: it loads a saga, computes a transition, and applies the effects.
type coordinator[S any] struct {
	*definition[S]

	progress *state.Value[progress]
	data     *state.Value[S]        // of open sagas; separate, so that Topology.Use and Topology.Migrate apply to S
	stuck    *state.Value[progress] // a copy for stuck sagas, which can thus be counted and listed without reading the others
	timer    *stream.Timer          // set for every saga that is not stuck

	warnings logLimiter
	scratch  []byte

	// Valid during one call.
	current transition
	command any // built by prepare
}

func (d *definition[S]) newCoordinator(op *stream.Operator) *coordinator[S] {
	c := &coordinator[S]{
		definition: d,
		progress:   op.Value[progress](progressVariable),
		data:       op.Value[S](dataVariable),
		stuck:      op.Value[progress](stuckVariable),
	}
	op.Gauge(c.stuck)
	c.timer = op.WallTimer(timerVariable, c.onTimer)
	return c
}

// Process implements stream.Processor.
func (c *coordinator[S]) Process(ctx *stream.Context[Status[S]], r stream.Record[string, input[S]]) error {
	switch {
	case r.Deleted && r.Origin.Topic == c.replies:
		c.discard(ctx, stream.DropUndecodable, errors.New("malformed saga reply: the record has no value"))
	case r.Deleted: // a tombstone neither starts nor ends a saga
		ctx.Drop(stream.DropUnmatched, nil)
	case r.Value.IsStart:
		return c.onStart(ctx, &r)
	default:
		c.onMessage(ctx, r.Key, r.Value.Message)
	}
	return nil
}

// onStart returns an error for a start that is too large, which thus follows the error policy like any invalid input.
func (c *coordinator[S]) onStart(ctx *stream.Context[Status[S]], r *stream.Record[string, input[S]]) error {
	meta, _ := event.Read(r.Headers) // the envelope is optional
	id := deriveID(c.name, r.Key, meta.Source, meta.Tenant, meta.ID)
	if p, exists := c.progress.Get(); exists {
		if meta.ID == "" || id == p.ID {
			ctx.Drop(stream.DropDuplicate, nil)
			return nil
		}
		c.discard(ctx, stream.DropDuplicate, fmt.Errorf("event %.120q cannot start a saga, because its key is in use by saga %s, "+
			"which is %s; use a new key, or lower Retain", meta.ID, p.ID, p.Phase))
		return nil
	}
	if n := len(r.Key) + len(meta.ID) + len(meta.Tenant) + len(meta.Correlation); n > maxEnvelopeBytes {
		return stream.Permanent(fmt.Errorf("cannot start a saga: its key, event ID, tenant and correlation ID have %d bytes, "+
			"but the limit is %d", n, maxEnvelopeBytes))
	}
	if err := c.setData(r.Value.Data); err != nil {
		return stream.Permanent(fmt.Errorf("cannot start a saga: %w", err))
	}
	now := ctx.Now()
	if meta.ID == "" {
		id = deriveID(c.name, r.Key, position(r.Origin, r.Time, now))
	}
	c.begin(progress{ID: id, Tenant: meta.Tenant, Correlation: meta.Correlation, Causation: meta.ID}, now).start()
	c.finish(ctx, r.Key, now, false)
	return nil
}

// position identifies a start that has no event ID. The timestamp tells apart equal offsets of a recreated topic.
func position(o stream.Origin, at, now time.Time) string {
	if o.Topic == "" { // timer output or a table update
		return "@" + strconv.FormatInt(now.UnixMilli(), 10)
	}
	return fmt.Sprintf("%s/%d/%d@%d", o.Topic, o.Partition, o.Offset, at.UnixMilli())
}

func (c *coordinator[S]) onMessage(ctx *stream.Context[Status[S]], key string, value []byte) {
	m, err := decodeMessage(value)
	if err != nil {
		c.discard(ctx, stream.DropUndecodable, err)
		return
	}
	p, exists := c.progress.Get()
	if !exists {
		c.discard(ctx, stream.DropUnmatched, errors.New("no saga has this key in this partition: it never started, it has expired, "+
			"or the starts and the replies are not both partitioned by Murmur2"))
		return
	}
	now := ctx.Now()
	t := c.begin(p, now)
	t.receive(m)
	switch t.ignored {
	case stale:
		ctx.Drop(stream.DropDuplicate, nil)
	case unknown:
		c.discard(ctx, stream.DropUnmatched, t.why)
	case rejected: // no dead letter: redriving it later could act on another state
		ctx.Drop(stream.DropUnmatched, nil)
		c.warn(ctx, "saga rejected an operator's request", "error", t.why)
	default:
		if m.Action != "" {
			ctx.Logger().Info("saga accepted an operator's request", "action", m.Action, "reason", m.Reason, "saga_id", p.ID, "step", p.Step)
		}
	}
	c.finish(ctx, key, now, p.Stuck)
}

func (c *coordinator[S]) onTimer(ctx *stream.Context[Status[S]], key string, at time.Time) error {
	p, exists := c.progress.Get()
	if !exists {
		return nil
	}
	now := ctx.Now()
	if now.Before(at) { // the clock was set back
		now = at
	}
	c.begin(p, now).fire()
	c.finish(ctx, key, now, p.Stuck)
	return nil
}

func (c *coordinator[S]) begin(p progress, now time.Time) *transition {
	c.current, c.command = transition{progress: p, plan: &c.plan, user: c, now: now.UnixMilli()}, nil
	return &c.current
}

// finish applies the effects of the current transition.
func (c *coordinator[S]) finish(ctx *stream.Context[Status[S]], key string, now time.Time, wasStuck bool) {
	t := &c.current
	if t.expired {
		c.progress.Clear()
		return
	}
	if !t.changed && !t.timeout {
		return
	}
	// With the time of an old start, a topic's retention might delete a command at once.
	ctx.SetTime(now)
	trace := traceHeaders(ctx.Headers())
	ctx.SetHeaders(trace)
	if t.Stuck {
		c.timer.Cancel()
		c.stuck.Set(t.progress)
		c.warn(ctx, "saga is stuck; see streamrun saga show", "saga_id", t.ID, "reason", t.Error)
	} else {
		c.timer.Set(time.UnixMilli(t.wake))
		if wasStuck {
			c.stuck.Clear()
		}
	}
	if t.timeout {
		ctx.EmitTo(timeoutsTag, (&message{ID: t.commandID(), Attempt: t.Attempt, Outcome: outcomeTimeout}).encode())
		return
	}
	data, _ := c.data.Get()
	if t.send {
		c.sendCommand(ctx, key, data, trace)
	}
	c.progress.Set(t.progress)
	if t.ended() {
		c.data.Clear()
	}
	ctx.SetHeaders(append(t.envelope(t.statusID(), c.name).Headers(), trace...))
	ctx.Emit(Status[S]{Data: data, Phase: t.Phase, Step: t.Step, Reason: t.reason(), Attempt: t.Attempt, Stuck: t.Stuck})
}

func (c *coordinator[S]) sendCommand(ctx *stream.Context[Status[S]], key string, data S, trace stream.Headers) {
	t := &c.current
	a := c.action(c.index(t.Step), t.undoing())
	command := Command{
		Key: key, ID: t.commandID(), ReplyTo: c.replies, Attempt: t.Attempt, Started: time.UnixMilli(t.Started), Retriable: t.retriable(),
	}
	if t.undoing() {
		command.Undoes = command.ID[:len(command.ID)-len(undoSuffix)]
	}
	ctx.SetHeaders(append(command.appendHeaders(t.envelope(command.ID, a.eventType).Headers()), trace...))
	if a.kind == callAction {
		ctx.EmitTo(c.callsTag, data)
	} else {
		a.emit(ctx, c.command)
	}
}

func (p *progress) envelope(id, eventType string) event.Meta {
	return event.Meta{ID: id, Type: eventType, Tenant: p.Tenant, Correlation: p.Correlation, Causation: p.Causation}
}

// traceHeaders returns the W3C trace context in h.
func traceHeaders(h stream.Headers) (trace stream.Headers) {
	for _, name := range [...]string{"traceparent", "tracestate"} {
		if value := h.Get(name); value != nil && len(value) <= maxTraceBytes {
			trace = append(trace, stream.Header{Key: name, Value: value})
		}
	}
	return trace
}

// discard counts the current record as dropped, and makes it a dead letter if that is the error policy.
func (c *coordinator[S]) discard(ctx *stream.Context[Status[S]], reason stream.DropReason, cause error) {
	ctx.Drop(reason, cause)
	c.warn(ctx, "saga ignored a record", "error", cause)
}

func (c *coordinator[S]) warn(ctx *stream.Context[Status[S]], text string, args ...any) {
	if ok, suppressed := c.warnings.allow(ctx.Now()); ok {
		ctx.Logger().Warn(text, append(args, "suppressed_warnings", suppressed)...)
	}
}

// A logLimiter allows maxWarnings per minute, since an outage can affect every open saga.
type logLimiter struct {
	minute, logged, suppressed int64
}

const maxWarnings = 10

// allow reports whether to log, and how many warnings were suppressed since the last one that was logged.
func (l *logLimiter) allow(now time.Time) (ok bool, suppressed int64) {
	if minute := now.Unix() / 60; minute != l.minute {
		l.minute, l.logged = minute, 0
	}
	if l.logged == maxWarnings {
		l.suppressed++
		return false, 0
	}
	l.logged++
	suppressed, l.suppressed = l.suppressed, 0
	return true, suppressed
}

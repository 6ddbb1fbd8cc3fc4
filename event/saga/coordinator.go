package saga

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/internal/data/callhooks"
	"github.com/weirstream/weir/internal/data/redact"
	"github.com/weirstream/weir/internal/data/sagadef"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// timeoutsTag is the side output to the reply topic.
var timeoutsTag = stream.NewTag[[]byte]("timeouts")

// An input is a start, a record of the reply topic, or a signal on its way to that topic.
type input[S any] struct {
	Data    S
	Message []byte
	IsStart bool
	Forward bool
}

func startInput[S any](data S) input[S]        { return input[S]{Data: data, IsStart: true} }
func replyInput[S any](value []byte) input[S]  { return input[S]{Message: value} }
func signalInput[S any](value []byte) input[S] { return input[S]{Message: value, Forward: true} }

// A coordinator runs the sagas of one task: it loads a saga, computes a transition, and applies the effects.
type coordinator[S any] struct {
	*definition[S]

	store store
	early earlyBuffer

	// The data of open sagas is separate from their progress, so that Topology.Use and Topology.Migrate apply to S.
	data          *state.Value[S]
	secondaryData *state.Map[string, S] // by saga ID

	signals *state.Map[string, []byte] // the inboxes of the sagas, and the IDs that a restore has marked as used

	warnings logLimiter
	scratch  []byte

	// canceling is set while a saga starts whose cancel request arrived first. It makes the same transitions as if the start had come
	// first, but emits nothing until it compensates. It thus sends no Do, but every Undo that the other order would need: after a
	// restore, the abandoned history may have seen that order.
	canceling bool

	// Valid during one transition.
	loaded  row
	current transition
	command any // built by prepare
}

func (d *definition[S]) newCoordinator(op *stream.Operator) *coordinator[S] {
	c := &coordinator[S]{definition: d, data: op.Value[S](dataVariable), secondaryData: op.Map[string, S](tenantDataVariable)}
	c.signals = op.Map[string, []byte](signalsVariable)
	c.store.declare(op)
	op.StrictTimeouts()
	c.store.timer, c.store.sharedTimer = op.WallTimer(timerVariable, c.onTimer), op.WallTimer(tenantTimerVariable, c.onSharedTimer)
	c.early = earlyBuffer{op.Value[earlyMessages](earlyVariable), op.WallTimer(earlyTimerVariable, c.onEarlyTimer)}
	return c
}

// Process implements stream.Processor.
func (c *coordinator[S]) Process(ctx *stream.Context[Status[S]], r stream.Record[string, input[S]]) error {
	c.store.corruption = nil
	switch {
	case r.Deleted && r.Origin.Topic == c.replies:
		c.discard(ctx, stream.DropUndecodable, errors.New("malformed saga reply: the record has no value"))
	case r.Deleted: // a tombstone neither starts nor ends a saga
		ctx.Drop(stream.DropUnmatched, nil)
	case r.Value.Forward:
		ctx.SetTime(ctx.Now())
		ctx.EmitTo(timeoutsTag, r.Value.Message)
	case r.Value.IsStart:
		if err := c.onStart(ctx, &r); err != nil {
			return err
		}
	default:
		c.onMessage(ctx, r.Key, r.Value.Message, r.Time)
	}
	return c.store.corruption
}

func (c *coordinator[S]) onTimer(ctx *stream.Context[Status[S]], key string, at time.Time) error {
	if p, exists := c.store.primary.Get(); exists {
		c.begin(row{progress: p}, notBefore(at, ctx.Now())).fire()
		c.finish(ctx, key, traceOf(ctx.Headers()))
	}
	return nil
}

func (c *coordinator[S]) onSharedTimer(ctx *stream.Context[Status[S]], key string, at time.Time) error {
	c.store.corruption = nil
	c.store.fireShared(at, func(saga row, tr trace) {
		c.begin(saga, notBefore(at, ctx.Now())).fire()
		c.finish(ctx, key, tr)
	})
	return c.store.corruption
}

// deleteIfExpired deletes a saga whose Retain had passed when a record was written, and reports whether it did.
func (c *coordinator[S]) deleteIfExpired(ctx *stream.Context[Status[S]], key string, saga row, written time.Time) bool {
	now := ctx.Now()
	if !saga.expiredAt(min(written.UnixMilli(), now.UnixMilli()), c.retain) {
		return false
	}
	c.begin(saga, now).expired = true
	c.finish(ctx, key, trace{})
	return true
}

// notBefore keeps a timer's transition from running before its time if the clock was set back.
func notBefore(at, now time.Time) time.Time {
	if now.Before(at) {
		return at
	}
	return now
}

func (c *coordinator[S]) begin(saga row, now time.Time) *transition {
	c.loaded, c.command = saga, nil
	c.current = transition{progress: saga.progress, plan: &c.plan, user: c, now: now.UnixMilli()}
	c.current.inbox.load(c.signals, &c.current.progress)
	return &c.current
}

// finish applies the effects of the current transition, and starts the parallel steps that it has reached.
func (c *coordinator[S]) finish(ctx *stream.Context[Status[S]], key string, tr trace) {
	for t := &c.current; t.changed || t.timeout || t.expired || t.signaled; t.launch() {
		c.applyEffects(ctx, key, tr)
		if len(t.Branches) == 0 {
			return
		}
		c.begin(row{t.progress, c.loaded.secondary}, time.UnixMilli(t.now))
	}
}

func (c *coordinator[S]) applyEffects(ctx *stream.Context[Status[S]], key string, tr trace) {
	t, data := &c.current, c.getData()
	// With the time of an old start, a topic's retention might delete a command at once.
	ctx.SetTime(time.UnixMilli(t.now))
	silent := c.canceling && t.Phase == Running
	if t.send && !silent {
		c.sendCommand(ctx, key, data, tr)
	}
	ctx.SetHeaders(tr.appendHeaders(nil))
	if t.timeout && !silent {
		ctx.EmitTo(timeoutsTag, t.ownMessage().encode())
	}
	t.saveInbox()
	for _, m := range t.unmatched {
		m.Tenant = t.Tenant
		c.report(ctx, m, tr)
	}
	t.mergeBranches()
	c.store.save(&c.loaded, t, tr)
	if t.expired {
		c.signals.Delete(sagadef.UsedIDEntry(t.ID))
	}
	if !t.changed || silent {
		return
	}
	if t.Stuck {
		c.warn(ctx, "saga is stuck; see streamrun saga show", "saga_id", t.ID, "reason", redact.Data(errors.New(t.Error)))
	}
	if c.loaded.ended() || t.isHeld() { // no status follows the final one, since the data is gone
		return
	}
	status := Status[S]{Data: data, Phase: t.Phase, Step: c.label(t.Step), Reason: t.reason(), Attempt: t.Attempt, Stuck: t.Stuck}
	if t.ended() {
		status.Reason, status.Stuck = t.Cause, false
		c.deleteData()
	}
	envelope := t.envelope(t.statusID(), c.name)
	envelope.Version = t.Version
	ctx.SetHeaders(tr.appendHeaders(envelope.Headers()))
	ctx.Emit(status)
}

// A start is processed a second time after a restore, and if it is repeated after Retain. Participants tell the two apart by the delay.
// maxRestartDelay keeps the line between them from moving when Retain is raised, which brings back no saga that has been deleted.
const maxRestartDelay = 24 * time.Hour

func (c *coordinator[S]) sendCommand(ctx *stream.Context[Status[S]], key string, data S, tr trace) {
	t := &c.current
	a := c.action(c.index(t.Step), t.undoing())
	command := Command{
		Key: key, ID: t.commandID(), ReplyTo: c.replies, Attempt: t.Attempt, Started: time.UnixMilli(t.Started), Retriable: t.retriable(),
	}
	if t.undoing() && !t.wasSignaled() { // a participant would find no Do for a signal, and undo nothing
		command.Undoes = command.ID[:len(command.ID)-len(undoSuffix)]
		command.Forgotten = time.UnixMilli(t.Started - min(c.retain, maxRestartDelay.Milliseconds()))
	}
	ctx.SetHeaders(tr.appendHeaders(command.appendHeaders(t.envelope(command.ID, a.eventType).Headers())))
	if a.kind == sendAction {
		a.emit(ctx, c.command)
		return
	}
	ctx.SetHeaders(ctx.Headers().With(coversHeader, []byte(strings.Join(append(slices.Clip(t.Done), t.Step), ","))))
	// The input is often the result of the previous Call. Together, the two copies of the data could exceed the size of a record.
	ctx.EmitTo(c.callsTag, data)
	callhooks.Of(ctx).ShrinkInput()
}

func (p *progress) envelope(id, eventType string) event.Meta {
	return event.Meta{ID: id, Type: eventType, Tenant: p.Tenant, Correlation: p.Correlation, Causation: p.Causation}
}

func (c *coordinator[S]) getData() (data S) {
	if c.loaded.secondary {
		data, _ = c.secondaryData.Get(c.loaded.ID)
	} else {
		data, _ = c.data.Get()
	}
	return data
}

func (c *coordinator[S]) putData(data S) {
	if c.loaded.secondary {
		c.secondaryData.Put(c.loaded.ID, data)
	} else {
		c.data.Set(data)
	}
}

func (c *coordinator[S]) deleteData() {
	if c.loaded.secondary {
		c.secondaryData.Delete(c.loaded.ID)
	} else {
		c.data.Clear()
	}
}

// discard counts the current record as dropped, and makes it a dead letter if that is the error policy.
func (c *coordinator[S]) discard(ctx *stream.Context[Status[S]], reason stream.DropReason, cause error) {
	ctx.Drop(reason, cause)
	c.warn(ctx, "saga ignored a record", "error", redact.Data(cause))
}

// reject counts a request as dropped. It becomes no dead letter, because a redrive could act on another state.
func (c *coordinator[S]) reject(ctx *stream.Context[Status[S]], cause error) {
	ctx.Drop(stream.DropUnmatched, nil)
	c.warn(ctx, "saga rejected a request", "error", redact.Data(cause))
}

func (c *coordinator[S]) warn(ctx *stream.Context[Status[S]], text string, args ...any) {
	if ok, suppressed := c.warnings.allow(ctx.Now()); ok {
		ctx.Logger().Warn(text, append(args, "suppressed_warnings", suppressed)...)
	}
}

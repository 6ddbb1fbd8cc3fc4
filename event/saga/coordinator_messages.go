package saga

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/stream"
)

// onMessage handles a record of the reply topic.
func (c *coordinator[S]) onMessage(ctx *stream.Context[Status[S]], key string, value []byte, at time.Time) {
	m, err := decodeMessage(value)
	if err != nil {
		c.discard(ctx, stream.DropUndecodable, err)
		return
	}
	if m.written = at.UnixMilli(); m.ID == "" && m.Tenant == "" {
		meta, _ := event.Read(ctx.Headers())
		m.Tenant = meta.Tenant
	}
	if m.Outcome == outcomeUnmatched {
		c.onReport(ctx, key, m)
		return
	}
	saga, matches := c.store.addressee(m)
	if matches == 1 && m.ID == "" && m.mayBeEarly() && c.deleteIfExpired(ctx, key, saga, at) { // it is for the key's next saga
		saga, matches = c.store.addressee(m)
	}
	switch matches {
	case 0:
		c.keep(ctx, m, value)
		return
	case 2:
		c.cannotDeliver(ctx, m, errors.New(`several tenants have a saga with this key; name one in the header "tenant"`))
		return
	}
	t := c.begin(saga, ctx.Now())
	t.receive(m)
	switch t.ignored {
	case stale:
		ctx.Drop(stream.DropDuplicate, nil)
	case unknown:
		c.discard(ctx, stream.DropUnmatched, t.why)
	case rejected:
		c.reject(ctx, t.why)
	default:
		if m.Action != "" && t.changed {
			ctx.Logger().Info("saga accepted an operator's request", "action", m.Action, "reason", m.Reason, "saga_id", t.ID, "step", saga.Step)
		}
	}
	c.finish(ctx, key, traceOf(ctx.Headers()))
}

// redrivenHeader marks a record that streamrun dlq redrive has written.
const redrivenHeader = "weir.dlq.redriven"

// onReport handles the report of an unmatched signal or cancel request.
//
// A redriven report is written once more, without its outcome. The redriven record itself has the time of the report, by which it may have
// expired, and is dropped by a restore that reads the report again.
func (c *coordinator[S]) onReport(ctx *stream.Context[Status[S]], key string, m *message) {
	if ctx.Headers().Get(redrivenHeader) != nil {
		m.Outcome, m.Error, m.Redriven = "", "", true
		ctx.SetTime(ctx.Now())
		ctx.SetHeaders(traceHeaders(ctx.Headers()))
		ctx.EmitTo(timeoutsTag, m.encodeInput())
		return
	}
	if m.Signal == "" {
		c.discard(ctx, stream.DropUnmatched, fmt.Errorf("key %.120q: a cancel request is unmatched: %s; "+
			"if it still applies, redrive it or send it again", key, m.Error))
		return
	}
	finding := "is unmatched: " + m.Error
	if saga, matches := c.store.addressee(m); matches == 1 && slices.Contains(c.begin(saga, ctx.Now()).inbox.taken(), m.EventID) {
		finding = "was reported as unmatched, but the saga has taken it after all; do not settle it, or reverse what you have done"
	}
	c.discard(ctx, stream.DropUnmatched, fmt.Errorf("key %.120q: signal %q for step %s %s", key, m.EventID, m.Signal, finding))
}

// report writes an unmatched message to the reply topic, and onReport drops it when it comes back. Only the current record can
// become a dead letter, and that is often another one. The topic also keeps the report under other error policies.
func (c *coordinator[S]) report(ctx *stream.Context[Status[S]], m *message, tr trace) {
	m.Outcome, m.Tenant = outcomeUnmatched, m.Tenant[:min(len(m.Tenant), maxEnvelopeBytes)]
	ctx.SetHeaders(tr.appendHeaders(nil))
	ctx.EmitTo(timeoutsTag, m.encodeInput())
}

// cannotDeliver reports a request or signal that reaches no saga.
func (c *coordinator[S]) cannotDeliver(ctx *stream.Context[Status[S]], m *message, cause error) {
	if !m.mayBeEarly() {
		c.discard(ctx, stream.DropUnmatched, fmt.Errorf("cannot %s: %w", m.Action, cause))
		return
	}
	ctx.SetTime(ctx.Now())
	c.report(ctx, m.because(cause.Error()), traceOf(ctx.Headers()))
}

var errNoSaga = errors.New("no such saga has this key in this partition: it has not started, it has expired, " +
	"or the record is not partitioned by Murmur2")

// keep stores a message whose saga may still start. One that is not expected to arrive first is also reported.
func (c *coordinator[S]) keep(ctx *stream.Context[Status[S]], m *message, value []byte) {
	until := ctx.Now().Add(time.Duration(c.keepEarly()) * time.Millisecond)
	err := c.early.keep(earlyMessage{slices.Clone(value), m.Tenant, m.written}, until)
	switch {
	case m.mayBeEarly() && err != nil:
		c.cannotDeliver(ctx, m, err)
	case m.mayBeEarly():
	case m.Action != "":
		c.reject(ctx, fmt.Errorf("cannot %s: %w", m.Action, errNoSaga))
	default:
		c.discard(ctx, stream.DropUnmatched, errNoSaga)
	}
}

func (c *coordinator[S]) onEarlyTimer(ctx *stream.Context[Status[S]], _ string, _ time.Time) error {
	var reported arrivals
	for _, m := range c.early.expire() {
		c.cannotDeliver(ctx, m, errors.New(reported.explain(&c.plan, m.Signal, m.EventID, errNoSaga.Error())))
		reported.add(&c.plan, m)
	}
	return nil
}

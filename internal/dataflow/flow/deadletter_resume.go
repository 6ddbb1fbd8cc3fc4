package flow

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/serdehooks"
	"github.com/weirstream/weir/internal/data/shape"
	"github.com/weirstream/weir/window"
)

// A SavedInput is a record as it entered an operator. A dead letter has one if the record cannot be computed again from its source
// without changing state.
type SavedInput struct {
	At   FailureSite `json:"at"`
	Port int         `json:"port,omitempty"` // which input of that operator

	Key     *savedValue        `json:"key,omitempty"`   // nil for a null key
	Value   *savedValue        `json:"value,omitempty"` // nil for a tombstone
	Time    int64              `json:"time"`
	Carried int64              `json:"carried"`
	Window  [2]int64           `json:"window,omitzero"`
	Headers []kgo.RecordHeader `json:"headers,omitempty"`

	IdempotencyKey string `json:"idempotency_key,omitempty"` // of a failed MapDurable call; it may be random
}

func (in *SavedInput) span() window.Span { return window.Millis(in.Window[0], in.Window[1]) }

type savedValue struct {
	Bytes []byte      `json:"bytes"`
	Shape shape.Shape `json:"shape"` // a fix may change the type, and decoders ignore unknown fields
}

// A ResumePoint is an input of an operator at which a redrive can begin. It holds the dead letters of a record until the operator has
// returned, and only then encodes the record. One that succeeds is therefore never encoded.
type ResumePoint struct {
	push   reflect.Value // a Push; calling it by reflection saves generic code
	node   int32
	port   int
	source *kgo.Record // of the record between Enter and Leave
	time   int64       // of that record
	held   []heldLetter

	idempotencyKey string // see RejectInput
}

type heldLetter struct {
	letter  letter
	failure Failure
}

type portKey struct{ node, port int }

// AddResumePoint registers p for an input of node.
func (t *Env) AddResumePoint(node, port int, p *ResumePoint, push any) {
	if t.resumePoints == nil {
		t.resumePoints = map[portKey]*ResumePoint{}
	}
	p.node, p.port, p.push = int32(node), port, reflect.ValueOf(push)
	t.resumePoints[portKey{node, port}] = p
}

func (p *ResumePoint) keyType() reflect.Type   { return p.push.Type().In(1) }
func (p *ResumePoint) valueType() reflect.Type { return p.push.Type().In(2) }

// Enter precedes the call of the operator. It returns the argument for Leave.
func (p *ResumePoint) Enter(c *Context) (outer *ResumePoint) {
	outer, c.Env.entered, p.source, p.time = c.Env.entered, p, c.Source, c.Time
	return outer
}

// Leave follows that call. If it returns true, the caller must call Save.
func (p *ResumePoint) Leave(c *Context, outer *ResumePoint) bool {
	c.Env.entered = outer
	return len(p.held) > 0
}

// Save writes the held dead letters, with the current record as their input.
func (p *ResumePoint) Save(c *Context, k, v any) {
	in := SavedInput{
		Port: p.port, Time: c.Time, Carried: c.Carried, Headers: c.Headers,
		Window: [2]int64{c.Window.StartMs(), c.Window.EndMs()}, IdempotencyKey: p.idempotencyKey,
	}
	err := catchPanic(func() (err error) {
		if !c.NullKey {
			in.Key, err = c.saveValue(p.keyType(), k)
		}
		if !c.Deleted && err == nil {
			in.Value, err = c.saveValue(p.valueType(), v)
		}
		return err
	})
	if IsTransient(err) {
		c.Fail(c.ErrorAt(p.node, err))
	}
	for _, h := range p.held {
		h.failure.Input = new(in)
		h.failure.Input.At = c.siteOf(c.topicOf(h.failure), p.node)
		if err != nil {
			h.failure = h.failure.withoutInput("the input of the failed operator cannot be encoded: " + err.Error())
		}
		c.sendFailure(h.letter, h.failure)
	}
	p.held = nil
}

// topicOf returns the topic through which a failure of the current record is redriven.
func (c *Context) topicOf(f Failure) string {
	if f.Result != nil {
		return f.Result.Topic
	}
	return c.Source.Topic
}

func (c *Context) sendFailure(l letter, f Failure) {
	if f.Result != nil {
		c.sendResult(l, f)
	} else {
		c.sendLetter(l, &f)
	}
}

// RejectInput is Reject for an operator that has queued its input k and v, and so fails outside of its ResumePoint.
// idempotencyKey is empty unless the operator has stored one with the input.
func (c *Context) RejectInput(p *Policy, node int32, k, v any, idempotencyKey string, err error, attempts int) {
	registered := c.Env.resumePoints[portKey{int(node), 0}]
	if registered == nil {
		c.Reject(p, node, Failed, err, attempts)
		return
	}
	point := &ResumePoint{push: registered.push, node: node, idempotencyKey: idempotencyKey} // a later record may have entered the other
	outer := point.Enter(c)
	c.Reject(p, node, Failed, err, attempts)
	if point.Leave(c, outer) {
		point.Save(c, k, v)
	}
}

// SavedIdempotencyKey returns the key of the call that has failed at node, if the current record resumes there, or else "".
func (c *Context) SavedIdempotencyKey(node int32) string {
	if r := c.Route(); r != nil && r.Start == int(node) {
		return r.Site.Input.IdempotencyKey
	}
	return ""
}

// holdLetter gives a dead letter to the last ResumePoint that the current record has entered.
func (c *Context) holdLetter(l letter, f Failure) {
	if p := c.Env.entered; p != nil && p.source == c.Source {
		p.held = append(p.held, heldLetter{l, f})
		return
	}
	c.sendLetter(l, new(f.withoutInput("the input of the failed operator is not available")))
}

func (c *Context) saveValue(t reflect.Type, v any) (*savedValue, error) {
	if serdehooks.SawPersonalData() {
		return nil, errors.New("the program uses package shred, and the failed operator's input may hold unencrypted personal data, " +
			"so Weir did not save that input in the dead letter")
	}
	codec, err := c.Env.Router.Codec(t)
	if err != nil {
		return nil, err
	}
	encoded, err := codec.Encode(v)
	return &savedValue{Bytes(encoded), shape.Of(t, codec.Serde())}, err
}

func (c *Context) loadValue(t reflect.Type, saved *savedValue) (v any, err error) {
	if saved == nil {
		return nil, nil
	}
	codec, err := c.Env.Router.Codec(t)
	if err != nil {
		return nil, err
	}
	if err := checkShape(saved.Shape, shape.Of(t, codec.Serde())); err != nil {
		return nil, err
	}
	err = catchPanic(func() (err error) {
		v, err = codec.Decode(saved.Bytes)
		return err
	})
	return v, err
}

// checkShape returns an error if the current type would misread bytes of the saved one.
func checkShape(saved, current shape.Shape) error {
	if current.Encoding != saved.Encoding {
		return fmt.Errorf("the encoding is now %s but was %s", current.Encoding, saved.Encoding)
	}
	for _, difference := range shape.Compare(saved.Certain(), current) {
		if difference.Loses() {
			return errors.New(difference.String())
		}
	}
	return nil
}

func (p *ResumePoint) load(c *Context, in *SavedInput) (k, v any, err error) {
	if k, err = c.loadValue(p.keyType(), in.Key); err == nil {
		v, err = c.loadValue(p.valueType(), in.Value)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("the saved input of the failed operator cannot be decoded: %w", err)
	}
	return k, v, nil
}

func (c *Context) resumePointOf(r *Route) *ResumePoint {
	return c.Env.resumePoints[portKey{r.Start, r.Site.Input.Port}]
}

// checkInput returns the reason why the current record cannot begin with its saved input. resume reports a transient error.
func (c *Context) checkInput(r *Route) error {
	point := c.resumePointOf(r)
	switch {
	case r.Site.Result == nil && r.Site.Digest != Digest(c.Source.Key, c.Source.Value):
		return errors.New("the dead letter was edited")
	case point == nil:
		return errors.New("the failed operator was replaced, or no longer has a dead-letter policy")
	case r.Site.Result != nil && r.Site.Result.Maker != "" && !slices.Contains(c.Env.Names, r.Site.Result.Maker):
		return fmt.Errorf("store %s, from which the record's idempotency keys are derived, was removed", r.Site.Result.Maker)
	}
	if _, _, err := point.load(c, r.Site.Input); !IsTransient(err) {
		return err
	}
	return nil
}

// resume passes a saved input to the operator.
func (p *ResumePoint) resume(c *Context, in *SavedInput) {
	k, v, err := p.load(c, in)
	if err != nil {
		c.Fail(c.ErrorAt(p.node, err))
		return
	}
	c.Time, c.Carried, c.Window, c.Headers = in.Time, in.Carried, in.span(), in.Headers
	c.NullKey, c.Deleted, c.RawKey = in.Key == nil, in.Value == nil, nil
	c.Part, c.Via, c.Pair = in.At.Part, in.At.Via, in.At.Pair
	p.push.Call([]reflect.Value{reflect.ValueOf(c), valueOrZero(p.keyType(), k), valueOrZero(p.valueType(), v)})
	c.Part, c.Via, c.Pair = 0, 0, 0
}

func valueOrZero(t reflect.Type, v any) reflect.Value {
	if v == nil {
		return reflect.Zero(t)
	}
	return reflect.ValueOf(v)
}

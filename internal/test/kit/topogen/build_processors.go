package topogen

import (
	"time"

	"github.com/weirstream/weir/internal/test/kit/model/batch"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// summer emits the running sum of each key, to the main or a side output.
type summer struct {
	add    func(int64) (sum int64)
	toSide bool
}

// The state of a summer, as it is and with formerNames.
type (
	sumState    struct{ Sum int64 }
	formerState struct{ Total int64 }
)

// declareSum declares a state variable, and returns a function that adds to one of its fields.
func declareSum[S any](op *stream.Operator, n node, field func(*S) *int64) func(int64) int64 {
	variable := op.Value[S]("sum", n.ttl()...)
	return func(v int64) int64 {
		s, _ := variable.Get()
		*field(&s) += v
		variable.Set(s)
		return *field(&s)
	}
}

var sums = stream.NewTag[int64]("sums")

func runningSum(n node, s records) records {
	toSide := n.is(1, 2)
	out := s.Process(n.name, func(op *stream.Operator) summer {
		if n.Variant == formerNames {
			return summer{declareSum(op, n, func(s *formerState) *int64 { return &s.Total }), toSide}
		}
		return summer{declareSum(op, n, func(s *sumState) *int64 { return &s.Sum }), toSide}
	})
	if !toSide {
		return out
	}
	discard(out)
	return out.Side(sums)
}

// Process implements stream.Processor.
func (p summer) Process(ctx *stream.Context[int64], r record) error {
	if r.Deleted {
		return nil
	}
	if sum := p.add(r.Value); p.toSide {
		ctx.EmitTo(sums, sum)
	} else {
		ctx.Emit(sum)
	}
	return nil
}

// delayer emits the sum of a key's values of each time, when the watermark has passed that time by a delay.
type delayer struct {
	delay          int64
	sums           *state.Map[int64, int64] // by the time at which they are due
	timer          *stream.Timer
	singlyUntil    time.Time // up to this watermark, each sum has a callback of its own
	isAlwaysSingle bool      // it need not read the watermark, which across the gap before a heartbeat counts as out of order
}

func (b *builder) delayedSums(n node, s records) records {
	timer := "due"
	if n.Variant == formerNames {
		timer = "deadline"
	}
	return s.Process(n.name, func(op *stream.Operator) *delayer {
		p := &delayer{delay: n.A, sums: op.Map[int64, int64]("sums")}
		if b.Ordered { // the model places each sum at its own deadline
			p.singlyUntil, p.isAlwaysSingle = time.UnixMilli(b.HeartbeatTime()), b.Ending == batch.Heartbeat
		}
		p.timer = op.Timer(timer, p.onTimer)
		return p
	})
}

// Process implements stream.Processor.
func (p *delayer) Process(_ *stream.Context[int64], r record) error {
	if r.Deleted {
		return nil
	}
	due := r.Time.UnixMilli() + p.delay
	sum, _ := p.sums.Get(due)
	p.sums.Put(due, sum+r.Value)
	for first := range p.sums.Range().All() {
		p.timer.Set(time.UnixMilli(first))
		break
	}
	return nil
}

// onTimer emits all sums that are due, because a timer that it set would not fire at the end of a bounded run.
func (p *delayer) onTimer(ctx *stream.Context[int64], _ string, at time.Time) error {
	if !p.isAlwaysSingle && ctx.Watermark().After(p.singlyUntil) {
		at = ctx.Watermark()
	}
	for due, sum := range p.sums.Range().All() {
		if time.UnixMilli(due).After(at) {
			p.timer.Set(time.UnixMilli(due))
			break
		}
		ctx.SetTime(time.UnixMilli(due))
		ctx.Emit(sum)
		p.sums.Delete(due)
	}
	return nil
}

// watchdog is the processor of the manual: it emits the last value of a key after a time without another.
type watchdog struct {
	after   time.Duration
	last    *state.Value[int64]
	timeout *stream.Timer
}

func lastBeforeTimeout(n node, s records) records {
	return s.Process(n.name, func(op *stream.Operator) *watchdog {
		w := &watchdog{after: millis(n.A), last: op.Value[int64]("last")}
		w.timeout = op.Timer("timeout", w.onTimeout)
		return w
	})
}

// Process implements stream.Processor.
func (w *watchdog) Process(_ *stream.Context[int64], r record) error {
	if !r.Deleted {
		w.last.Set(r.Value)
		w.timeout.Set(r.Time.Add(w.after))
	}
	return nil
}

func (w *watchdog) onTimeout(ctx *stream.Context[int64], _ string, _ time.Time) error {
	last, _ := w.last.Get()
	ctx.Emit(last)
	w.last.Clear()
	return nil
}

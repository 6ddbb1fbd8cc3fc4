// Package fraudrules is an example job that detects fraud with rules that change while it runs. The rules are a global table, which two
// processors read, as they would read broadcast state in Flink. To add, change or remove a rule, write it or a tombstone to [Rules].
package fraudrules

import (
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// A Payment is a transfer between two accounts.
type Payment struct {
	ID, Payer, Payee string
	Cents            int64
}

// A Rule limits the sum of the payments of a payer, a payee or a pair of them, within some minutes. It counts the payments that arrive
// while it exists.
type Rule struct {
	ByPayer, ByPayee bool // with neither, it sums all payments
	Minutes          int  // at most History counts
	MaxCents         int64
}

// A Group identifies the payments that a rule sums. An account is empty if the rule does not group by it.
type Group struct{ Rule, Payer, Payee string }

// An Alert reports a payment with which the sum of its group exceeds the rule's limit.
type Alert struct {
	Payment string
	Cents   int64 // the sum
}

// Input and output topics. Rules are keyed by name, and their topic must be compacted.
var (
	Rules    = stream.NewTopic("fraud-rules", serde.String, serde.JSON[Rule]())
	Payments = stream.NewTopic("transfers", serde.String, serde.JSON[Payment]())
	Alerts   = stream.NewTopic("rule-alerts", serde.JSON[Group](), serde.JSON[Alert]())
)

// History is how long payments are kept, so that a rule whose Minutes are raised also counts the earlier ones.
const History = 24 * time.Hour

// Topology builds the job, which checks [Payments] against [Rules] and writes [Alerts].
func Topology() *stream.Topology {
	top := stream.New("fraud-rules")
	rules := top.GlobalTable(Rules, stream.OnError(stream.Skip())) // a malformed rule must not stop the job

	top.Stream(Payments, stream.Watermarks(watermark.Bounded(10*time.Second))).
		Process("route", func(op *stream.Operator) router { return router{op.Global(rules)} }).
		SelectKey(func(p routed) Group { return p.Group }).
		Repartition("by-group").
		Process("check", func(op *stream.Operator) checker {
			return checker{rules: op.Global(rules), cents: op.Series[int64]("cents", History)}
		}).
		To(Alerts)

	return top
}

// A routed is a payment on its way to the task of a group.
type routed struct {
	Group   Group
	Payment Payment
}

// A router sends each payment to one group per rule.
type router struct{ rules *state.Global[string, Rule] }

// Process emits the payment once for each rule.
func (p router) Process(ctx *stream.Context[routed], r stream.Record[string, Payment]) error {
	if r.Deleted {
		return nil
	}
	for name, rule := range p.rules.All() {
		group := Group{Rule: name}
		if rule.ByPayer {
			group.Payer = r.Value.Payer
		}
		if rule.ByPayee {
			group.Payee = r.Value.Payee
		}
		ctx.Emit(routed{group, r.Value})
	}
	return nil
}

// A checker compares the recent payments of each group with the limit of its rule.
type checker struct {
	rules *state.Global[string, Rule]
	cents *state.Series[int64]
}

// Process records the payment, and emits an alert if the sum up to its time exceeds the limit.
func (p checker) Process(ctx *stream.Context[Alert], r stream.Record[Group, routed]) error {
	rule, ok := p.rules.Get(r.Key.Rule)
	if !ok { // removed since the payment was routed
		return nil
	}
	simultaneous, _ := p.cents.Get(r.Time)
	p.cents.Put(r.Time, simultaneous+r.Value.Payment.Cents)

	var sum int64
	start := r.Time.Add(-time.Duration(rule.Minutes) * time.Minute)
	for _, cents := range p.cents.Range().After(start).Through(r.Time).All() {
		sum += cents
	}
	if sum > rule.MaxCents {
		ctx.Emit(Alert{Payment: r.Value.Payment.ID, Cents: sum})
	}
	return nil
}

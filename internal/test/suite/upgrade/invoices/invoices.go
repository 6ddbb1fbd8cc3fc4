// Package invoices is a job with a lookup and wall-clock timeouts behind an ordered repartition topic.
package invoices

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// The names of the topics, after the application ID. Their keys are invoice numbers.
const (
	Events = "-events"
	Prices = "-prices"
	Out    = "-out"
)

// Paid is the event that cancels the timeout of an invoice. Any other is the time to pay, such as "15s".
const Paid = "paid"

type pricedEvent struct{ Event, Price string }

type reminder struct{ timeout *stream.Timer }

func (p reminder) Process(ctx *stream.Context[string], r stream.Record[string, pricedEvent]) error {
	ctx.Emit(fmt.Sprint(r.Key, " ", r.Value.Event, " at ", r.Value.Price))
	if r.Value.Event == Paid {
		p.timeout.Cancel()
		return nil
	}
	term, err := time.ParseDuration(r.Value.Event)
	if err != nil {
		return err
	}
	p.timeout.Set(ctx.Now().Add(term))
	return nil
}

func topic(name string) stream.Topic[string, string] {
	return stream.NewTopic(name, serde.String, serde.String)
}

// Topology writes "INVOICE EVENT at PRICE" for each event, and "INVOICE overdue" for each timeout.
func Topology(app string) *stream.Topology {
	top := stream.New(app)
	top.Stream(topic(app+Events)).Repartition("by-invoice").
		JoinTable(top.Table(topic(app+Prices)), func(event, price string) pricedEvent { return pricedEvent{event, price} }).
		Process("reminder", func(op *stream.Operator) reminder {
			return reminder{op.WallTimer("timeout", func(ctx *stream.Context[string], invoice string, _ time.Time) error {
				ctx.Emit(invoice + " overdue")
				return nil
			})}
		}).To(topic(app + Out))
	return top
}

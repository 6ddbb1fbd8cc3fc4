// Package orders is an example job that matches orders with payments made within an hour and adds customer names. It
// demonstrates a stream-stream join, a stream-table join and a foreign-key table join.
package orders

import (
	"time"

	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// An Order is a purchase by a customer.
type Order struct {
	ID       string    `json:"id"`
	Customer string    `json:"customer"`
	Cents    int64     `json:"cents"`
	At       time.Time `json:"at"`
}

// A Payment records that an order was paid.
type Payment struct {
	Order  string    `json:"order"`
	Method string    `json:"method"`
	At     time.Time `json:"at"`
}

// A Customer is a row of the customers table. Its ID is fixed, but its name can change.
type Customer struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// A Receipt is the job's output for a paid order: the order, its payment method and the customer's name.
type Receipt struct {
	Order  Order  `json:"order"`
	Method string `json:"method"`
	Name   string `json:"name"` // customer name; empty if unknown
}

// Input topics. Orders and Payments are keyed by order ID, and Customers by customer ID.
var (
	Orders    = stream.NewTopic("orders", serde.String, serde.JSON[Order]()).Timestamps(Order.When)
	Payments  = stream.NewTopic("payments", serde.String, serde.JSON[Payment]()).Timestamps(Payment.When)
	Customers = stream.NewTopic("customers", serde.String, serde.JSON[Customer]())
)

// Output topics, keyed by order ID.
var (
	Receipts  = stream.NewTopic("receipts", serde.String, serde.JSON[Receipt]())           // customer name at payment time
	Addressed = stream.NewTopic("receipts-addressed", serde.String, serde.JSON[Receipt]()) // current customer name
	Unpaid    = stream.NewTopic("orders-unpaid", serde.String, serde.JSON[Order]())
	Strays    = stream.NewTopic("payments-stray", serde.String, serde.JSON[Payment]()) // payments without a matching order
)

// Patience is the join window for a payment, Disorder the out-of-orderness bound, and Repeats the deduplication period.
const (
	Patience = time.Hour
	Disorder = 10 * time.Second
	Repeats  = 7 * 24 * time.Hour // Kafka's default retention
)

// Topology builds the pipeline that joins [Orders] with [Payments] and [Customers] to produce [Receipts]. Unmatched
// orders and payments go to separate topics.
func Topology() *stream.Topology {
	top := stream.New("orders")
	inTime := stream.Watermarks(watermark.Bounded(Disorder).Idle(time.Minute))

	placed := top.Stream(Orders, inTime).Deduplicate("orders-seen", Order.Identity, Repeats)
	received := top.Stream(Payments, inTime).Deduplicate("payments-seen", Payment.Identity, Repeats)
	customers := top.Table(Customers)

	paid, open := placed.OuterJoin("payment", received, join.Between(0, Patience), settle).Split(settlement.isPaid)
	unpaid, stray := open.Split(settlement.isOrder)
	unpaid.Map(settlement.order).To(Unpaid)
	stray.Map(settlement.payment).To(Strays)

	paid.Map(settlement.receipt).
		SelectKey(Receipt.ByCustomer).
		Repartition("by-customer"). // co-partition with the customers table
		LeftJoinTable(customers, Receipt.named).
		SelectKey(Receipt.ByOrder).
		To(Receipts)

	// The foreign-key join updates a receipt whenever its customer's name changes.
	top.Table(Receipts).
		JoinForeign("addressee", customers, Receipt.ByCustomer, Receipt.From).
		Updates().
		To(Addressed)

	return top
}

// When returns the order's event time.
func (o Order) When() time.Time { return o.At }

// Identity returns the ID used to deduplicate orders.
func (o Order) Identity() string { return o.ID }

// When returns the payment's event time.
func (p Payment) When() time.Time { return p.At }

// Identity returns the ID used to deduplicate payments.
func (p Payment) Identity() string { return p.Order + " " + p.Method }

// ByCustomer returns the customer ID, for use as a key.
func (r Receipt) ByCustomer() string { return r.Order.Customer }

// ByOrder returns the order ID, for use as a key.
func (r Receipt) ByOrder() string { return r.Order.ID }

// From returns a copy of the receipt with the name of customer c.
func (r Receipt) From(c Customer) Receipt {
	r.Name = c.Name
	return r
}

func (r Receipt) named(c *Customer) Receipt {
	if c == nil {
		return r
	}
	return r.From(*c)
}

// A settlement is a result of the outer join: an order with its payment, or either one unmatched.
type settlement struct {
	placed   *Order
	received *Payment
}

func settle(o *Order, p *Payment) settlement { return settlement{o, p} }

func (s settlement) isPaid() bool     { return s.placed != nil && s.received != nil }
func (s settlement) isOrder() bool    { return s.placed != nil }
func (s settlement) order() Order     { return *s.placed }
func (s settlement) payment() Payment { return *s.received }
func (s settlement) receipt() Receipt { return Receipt{Order: *s.placed, Method: s.received.Method} }

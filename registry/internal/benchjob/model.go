package main

import (
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/weirstream/weir/registry"
	"github.com/weirstream/weir/registry/internal/benchjob/orderpb"
	"github.com/weirstream/weir/serde"
)

type Item struct {
	SKU      string `json:"sku" avro:"sku"`
	Quantity int64  `json:"quantity" avro:"quantity"`
	Cents    int64  `json:"cents" avro:"cents"`
}

type Order struct {
	ID       string `json:"id" avro:"id"`
	Customer string `json:"customer" avro:"customer"`
	Country  string `json:"country" avro:"country"`
	Status   string `json:"status" avro:"status"`
	Email    string `json:"email" avro:"email"`
	Placed   int64  `json:"placed" avro:"placed"`
	Total    int64  `json:"total" avro:"total"`
	Items    []Item `json:"items" avro:"items"`
}

type Revenue struct {
	Orders int64 `json:"orders" avro:"orders"`
	Total  int64 `json:"total" avro:"total"`
}

type Customer struct {
	Name   string `json:"name"`
	Tier   string `json:"tier"`
	Street string `json:"street"`
	City   string `json:"city"`
	Since  int64  `json:"since"`
}

type Payment struct {
	ID     string `json:"id"`
	Order  string `json:"order"`
	Method string `json:"method"`
	Cents  int64  `json:"cents"`
	Paid   int64  `json:"paid"`
}

type EnrichedOrder struct {
	Order    Order    `json:"order"`
	Customer Customer `json:"customer"`
}

type PaidOrder struct {
	Order   Order   `json:"order"`
	Payment Payment `json:"payment"`
}

func priced(o Order) Order {
	for _, item := range o.Items {
		o.Total += item.Quantity * item.Cents
	}
	return o
}

func enriched(o Order, c Customer) EnrichedOrder { return EnrichedOrder{o, c} }
func paid(o Order, p Payment) PaidOrder          { return PaidOrder{o, p} }

// An aggregation is the windowed aggregate in one format, with orders of type O and results of type R.
type aggregation[O, R any] struct {
	orders   serde.Serde[O]
	results  serde.Serde[R]
	customer func(O) string
	total    func(O) int64
	result   func(Revenue) R
}

func structAggregation(orders serde.Serde[Order], results serde.Serde[Revenue]) aggregation[Order, Revenue] {
	return aggregation[Order, Revenue]{
		orders: orders, results: results,
		customer: func(o Order) string { return o.Customer },
		total:    func(o Order) int64 { return priced(o).Total },
		result:   func(r Revenue) Revenue { return r },
	}
}

func jsonAggregation() aggregation[Order, Revenue] {
	return structAggregation(serde.JSON[Order](), serde.JSON[Revenue]())
}

func avroAggregation(j job) aggregation[Order, Revenue] {
	r := j.registry(sr.TypeAvro)
	return structAggregation(registry.Avro[Order](r), registry.Avro[Revenue](r))
}

func protobufAggregation(j job) aggregation[*orderpb.Order, *orderpb.Revenue] {
	r := j.registry(sr.TypeProtobuf)
	return aggregation[*orderpb.Order, *orderpb.Revenue]{
		orders: registry.Protobuf[*orderpb.Order](r), results: registry.Protobuf[*orderpb.Revenue](r),
		customer: (*orderpb.Order).GetCustomer,
		total: func(o *orderpb.Order) int64 {
			total := o.GetTotal()
			for _, item := range o.GetItems() {
				total += item.GetQuantity() * item.GetCents()
			}
			return total
		},
		result: func(r Revenue) *orderpb.Revenue { return &orderpb.Revenue{Orders: r.Orders, Total: r.Total} },
	}
}

// registry starts a fake schema registry in this process. The schema of the input has ID 1.
func (j job) registry(format sr.SchemaType) *registry.Registry {
	server := srfake.New()
	_, _, err := server.RegisterSchema(j.topic("orders")+"-value", sr.Schema{Schema: j.schema, Type: format})
	check(err)
	client, err := sr.NewClient(sr.URLs(server.URL()))
	check(err)
	return registry.Open(client)
}

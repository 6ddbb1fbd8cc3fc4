// Command orders runs the orders job against Kafka. To run it on an embedded broker with the sample data:
//
//	cd examples/orders
//	streamrun dev ./cmd --load 'customers=data/customers.jsonl?key=id' \
//	  --load 'orders=data/orders.jsonl?key=id' --load 'payments=data/payments.jsonl?key=order'
package main

import (
	"github.com/weirstream/weir/examples/orders"
	"github.com/weirstream/weir/stream"
)

func main() { stream.Main(orders.Topology) }

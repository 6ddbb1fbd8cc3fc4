// Command orders is a test job that turns orders into invoices and sums them by account. Until it is fixed, some orders
// are undecodable, make its function fail or panic, or produce invoices that are too large for their topic.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// fixed selects the corrected version of the job.
var fixed = os.Getenv("ORDERS_FIXED") == "1"

// Order is the input record.
type Order struct {
	ID      string `json:"id"`
	Account string `json:"account"`
	Amount  int    `json:"amount"`
	Parts   int    `json:"parts"` // number of installments
	Lines   int    `json:"lines"` // number of invoice lines
	Mode    string `json:"mode"`
}

// Invoice is the output record.
type Invoice struct {
	ID      string `json:"id"`
	Account string `json:"account"`
	Amount  int    `json:"amount"`
	Rate    int    `json:"rate"`
	Text    string `json:"text"`
}

func (i Invoice) account() string { return i.Account }

// orderSerde decodes JSON. The fixed version also decodes the legacy format "id;account;amount".
type orderSerde struct{ serde.Serde[Order] }

func (s orderSerde) Decode(src []byte) (o Order, err error) {
	if fixed && bytes.Count(src, []byte(";")) == 2 {
		parts := strings.Split(string(src), ";")
		o.ID, o.Account, o.Parts, o.Lines = parts[0], parts[1], 1, 1
		_, err = fmt.Sscan(parts[2], &o.Amount)
		return o, err
	}
	err = json.Unmarshal(src, &o)
	return o, err
}

func invoice(o Order) (Invoice, error) {
	if o.Mode == "credit" && !fixed {
		return Invoice{}, errors.New("credit is not supported")
	}
	if o.Parts == 0 && fixed {
		o.Parts = 1
	}
	return Invoice{
		ID: o.ID, Account: o.Account, Amount: o.Amount, Rate: o.Amount / o.Parts, Text: strings.Repeat("an item, and what it costs\n", o.Lines),
	}, nil
}

func topology() *stream.Topology {
	orders := stream.NewTopic("orders", serde.String, serde.Serde[Order](orderSerde{serde.JSON[Order]()}))
	invoices := stream.NewTopic("invoices", serde.String, serde.JSON[Invoice]())
	balances := stream.NewTopic("balances", serde.String, serde.Int64)

	top := stream.New("orders")
	top.Stream(orders, stream.OnError(stream.DeadLetter("orders-dead").Retry(1, time.Millisecond))).
		TryMap(invoice).
		To(invoices)
	top.Stream(invoices).
		GroupBy("by-account", Invoice.account).
		Aggregate("sums", func() int64 { return 0 }, func(sum int64, i Invoice) int64 { return sum + int64(i.Amount) }).
		Updates().
		To(balances)
	return top
}

func main() { stream.Main(topology) }

package serde_test

import (
	"encoding/json"
	"fmt"

	"github.com/weirstream/weir/serde"
)

// Version 1 of a payment had an amount in euros. Version 2 changed it to cents, and version 3 added a currency.
type payment struct {
	Version  int    `json:"v"`
	Cents    int64  `json:"cents"`
	Currency string `json:"currency"`
}

// change returns an upcaster that applies f to the fields of an event and sets its new version.
func change(to int, f func(fields map[string]any)) serde.Upcaster {
	return func(old []byte) ([]byte, error) {
		var fields map[string]any
		if err := json.Unmarshal(old, &fields); err != nil {
			return nil, err
		}
		f(fields)
		fields["v"] = to
		return json.Marshal(fields)
	}
}

func ExampleUpcast() {
	version := func(event []byte) (int, error) {
		var p payment
		err := json.Unmarshal(event, &p)
		return max(p.Version, 1), err // the first version had no number
	}
	payments := serde.Upcast(serde.JSON[payment](), version,
		change(2, func(fields map[string]any) { fields["cents"] = fields["euros"].(float64) * 100 }),
		change(3, func(fields map[string]any) { fields["currency"] = "EUR" }),
	)
	for _, event := range []string{`{"euros":12}`, `{"v":2,"cents":1250}`, `{"v":3,"cents":999,"currency":"CHF"}`, `{"v":4}`} {
		p, err := payments.Decode([]byte(event))
		fmt.Println(p.Cents, p.Currency, err)
	}
	_, err := payments.Append(nil, payment{Cents: 100, Currency: "EUR"}) // Version: 3 was forgotten
	fmt.Println(err)
	// Output:
	// 1200 EUR <nil>
	// 1250 EUR <nil>
	// 999 CHF <nil>
	// 0  serde: an event of type serde_test.payment has version 4; this program reads versions 1 to 3
	// serde: cannot encode an event of type serde_test.payment: the event has version 1, want 3
}

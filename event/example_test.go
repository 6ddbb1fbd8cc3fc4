package event_test

import (
	"encoding/json"
	"fmt"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

type OrderEvent interface{ orderEvent() }

type Placed struct{ Cents int64 }
type Shipped struct{ Carrier string }

func (Placed) orderEvent()  {}
func (Shipped) orderEvent() {}

var cases = map[string]OrderEvent{"placed": Placed{}, "shipped": Shipped{}}
var orders = stream.NewTopic("orders", serde.String, event.Union(cases))

func ExampleUnion() {
	payload, _ := orders.Value.Append(nil, Placed{Cents: 1250})
	fmt.Println(string(payload))
	// Output: {"type":"placed","Cents":1250}
}

func ExampleUnion_upcast() {
	events := event.Union(cases, event.ForType("placed", func(old []byte) ([]byte, error) { // version 1 to 2: Euros became Cents
		var v1 struct{ Euros int64 }
		if err := json.Unmarshal(old, &v1); err != nil {
			return nil, err
		}
		return json.Marshal(map[string]any{"type": "placed", "Cents": v1.Euros * 100})
	}))
	fmt.Println(events.Decode([]byte(`{"type":"placed","Euros":12}`)))
	// Output: {1200} <nil>
}

func ExampleMeta_Child() {
	top, invoices := stream.New("billing"), stream.NewTopic("invoice-requests", serde.String, orders.Value)
	top.Stream(orders).SetHeaders(func(r stream.Record[string, OrderEvent]) stream.Headers {
		parent, _ := event.Read(r.Headers) // without an ID, the child has none either
		return parent.Child("invoice-requested", 0).Replace(r.Headers)
	}).To(invoices)
}

// The structured content mode of CloudEvents needs no API: the envelope and the data are one JSON value.
func Example_structuredCloudEvents() {
	type CloudEvent struct {
		SpecVersion string `json:"specversion"`
		ID          string `json:"id"`
		Source      string `json:"source"`
		Type        string `json:"type"`
		Data        Placed `json:"data"`
	}
	topic := stream.NewTopic("placed", serde.String, serde.JSON[CloudEvent]())
	fmt.Println(topic.Value.Decode([]byte(`{"specversion":"1.0","id":"1","source":"/shop","type":"placed","data":{"Cents":5}}`)))
	// Output: {1.0 1 /shop placed {5}} <nil>
}

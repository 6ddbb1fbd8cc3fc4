package registry_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/weirstream/weir/registry"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// Payment has a default for Tip, so records written before that field was added can still be read.
type Payment struct {
	Account string `avro:"account"`
	Cents   int64  `avro:"cents"`
	Tip     int64  `avro:"tip,default=0"`
}

func Example() {
	client, err := sr.NewClient(sr.URLs("http://localhost:8081"))
	if err != nil {
		log.Fatal(err)
	}
	schemas := registry.Open(client)
	payments := stream.NewTopic("payments", serde.String, registry.Avro[Payment](schemas))
	large := stream.NewTopic("large-payments", serde.String, registry.Avro[Payment](schemas))

	job := func() *stream.Topology {
		top := stream.New("audit")
		top.Stream(payments).Filter(func(p Payment) bool { return p.Cents+p.Tip > 1_000_000 }).To(large)
		return top
	}
	// A real job would call stream.Main(job) here.
	_, err = job().Build(stream.Config{Brokers: []string{"localhost:9092"}})
	fmt.Println(err)
	// Output: <nil>
}

func ExampleOneOf() {
	schemas := srfake.New()
	defer schemas.Close()
	client, err := sr.NewClient(sr.URLs(schemas.URL()))
	if err != nil {
		log.Fatal(err)
	}
	r := registry.Open(client)
	events := registry.OneOf[Event](
		registry.JSON[Paid](r, registry.ByTopicAndRecord()),
		registry.JSON[Refunded](r, registry.ByTopicAndRecord()),
	)

	// A topology prepares the serdes of its topics at startup.
	err = serde.PreparerOf(events).Prepare(context.Background(), serde.Use{Topic: "payments", Write: true})
	fmt.Println(err, schemas.SubjectExists("payments-Paid"), schemas.SubjectExists("payments-Refunded"))
	// Output: <nil> true true
}

func ExampleAsJSON() {
	schemas := srfake.New()
	defer schemas.Close()
	schemas.SeedSchema("payments-value", 1, 7, sr.Schema{Schema: `{"type": "record", "name": "Payment", "fields": [
		{"name": "account", "type": ["null", "string"]},
		{"name": "amount", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}},
		{"name": "due", "type": {"type": "int", "logicalType": "date"}}]}`})
	client, err := sr.NewClient(sr.URLs(schemas.URL()))
	if err != nil {
		log.Fatal(err)
	}
	payments := registry.AsJSON(registry.Open(client), sr.TypeAvro)

	// A job passes the serde to stream.NewTopic. The engine then retries a record while its schema is unavailable, as this loop does.
	record := []byte("\x00\x00\x00\x00\x07" + "\x02\x06ann\x04\x04\xe2\xc2\xc0\x02")
	text, err := payments.Decode(record)
	for errors.As(err, new(*serde.TemporaryError)) {
		text, err = payments.Decode(record)
	}
	fmt.Println(string(text), err)
	// Output: {"account":"ann","amount":12.50,"due":"2026-03-01"} <nil>
}

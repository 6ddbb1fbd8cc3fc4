package registry_test

import (
	"context"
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

// Command payments turns lines of text into payments in Avro, whose schema is in a registry.
package main

import (
	"flag"
	"fmt"
	"log"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/registry"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// Payment is the value type of the payments topic.
type Payment struct {
	Account string `avro:"account"`
	Cents   int64  `avro:"cents"`
}

// lines has records like "ann 1250".
var lines = stream.NewTopic("lines", serde.String, serde.String)

func parse(line string) (p Payment, err error) {
	_, err = fmt.Sscan(line, &p.Account, &p.Cents)
	return p, err
}

func topology(payments serde.Serde[Payment]) *stream.Topology {
	top := stream.New("payments")
	top.Stream(lines, stream.OnError(stream.Skip())).
		TryMap(parse).
		SelectKey(func(p Payment) string { return p.Account }).
		To(stream.NewTopic("payments", serde.String, payments))
	return top
}

func main() {
	url := flag.String("registry", "http://localhost:8081", "the schema registry's `address`")
	stream.Main(func() *stream.Topology {
		client, err := sr.NewClient(sr.URLs(*url))
		if err != nil {
			log.Fatal(err)
		}
		return topology(registry.Avro[Payment](registry.Open(client)))
	})
}

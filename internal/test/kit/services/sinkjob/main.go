// Command sinkjob copies the topic "in" to a sink that prints the ID and the value of each message, and exits at the end of its input.
// It uses only Weir's public API, so that a test can build it against an earlier release.
//
//	sinkjob BROKER STATE-DIRECTORY
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

type printer struct{}

func (printer) Check(context.Context) error { return nil }

func (printer) Claim(_ context.Context, log stream.Log) (stream.Claim, error) {
	return stream.Claim{Log: log, Position: stream.PositionInKafka}, nil
}

func (printer) Apply(ctx context.Context, claim stream.Claim, records []stream.Record[string, string], _ int64) error {
	for i, r := range records {
		fmt.Println(claim.Log.MessageID(stream.LogOffsets(ctx)[i]), r.Value)
	}
	return nil
}

func main() {
	top := stream.New("app")
	top.Stream(stream.NewTopic("in", serde.String, serde.String)).Into("out", printer{})
	app, err := top.Build(stream.Config{Brokers: os.Args[1:2], StateDir: os.Args[2], Instance: "only", Workers: 1})
	if err == nil {
		err = app.RunUntilEnd(context.Background())
	}
	if err != nil {
		log.Fatal(err)
	}
}

package stream_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// This example sends all orders of a country to the same partition.
func ExamplePartitionBy() {
	placed := stream.NewTopic("placed", serde.String, serde.String)
	byCountry := stream.PartitionBy("country", func(id string, partitions int) int {
		country, _, _ := strings.Cut(id, "-")
		return int(country[0]-'a') % partitions
	})
	top := stream.New("app")
	top.Stream(placed).Repartition("by-country", byCountry).
		MapRecord(func(r stream.Record[string, string]) string {
			return fmt.Sprintf("%s is in partition %d", r.Key, r.Origin.Partition)
		}).
		To(stream.NewTopic("out", serde.String, serde.String))

	d := streamtest.New(&testing.T{}, top, streamtest.Partitions(4))
	for _, id := range []string{"at-1", "be-1", "at-2"} {
		d.Send(placed, id, "", time.UnixMilli(0))
	}
	for _, r := range d.Received(stream.NewTopic("out", serde.String, serde.String)) {
		fmt.Println(r.Value)
	}
	// Unordered output:
	// at-1 is in partition 0
	// be-1 is in partition 1
	// at-2 is in partition 0
}

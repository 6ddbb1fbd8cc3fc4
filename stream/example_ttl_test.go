package stream_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// A count expires an hour after its key's last record, in event time, and then starts again.
func Example_stateTTL() {
	logins := stream.NewTopic("logins", serde.String, serde.Int64)
	counts := stream.NewTopic("counts", serde.String, serde.Int64)
	top := stream.New("logins")
	top.Stream(logins).GroupByKey().Count("recent", state.TTL(time.Hour)).Updates().To(counts)

	d := streamtest.New(&testing.T{}, top)
	noon := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	d.Send(logins, "ann", 1, noon)
	d.Send(logins, "ann", 1, noon.Add(30*time.Minute))
	d.Advance(noon.Add(2 * time.Hour))
	d.Send(logins, "ann", 1, noon.Add(2*time.Hour))
	for _, r := range d.Received(counts) {
		fmt.Println(r.Time.Format("15:04"), r.Value, "deleted:", r.Deleted)
	}
	// Output:
	// 12:00 1 deleted: false
	// 12:30 2 deleted: false
	// 13:30 0 deleted: true
	// 14:00 1 deleted: false
}

package eventtime_test

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/data/eventtime"
)

// The watermark trails the highest event time by the bound, and an older record does not move it back.
func ExamplePartition() {
	partition := eventtime.NewPartition(eventtime.Bounded(2*time.Minute), eventtime.None)
	for _, minute := range []int{3, 11, 8, 13} {
		at := time.Date(2026, 1, 1, 12, minute, 0, 0, time.UTC)
		partition.Observe(at.UnixMilli())
		fmt.Println("record", at.Format("15:04"), "watermark", time.UnixMilli(partition.Watermark()).UTC().Format("15:04"))
	}
	// Output:
	// record 12:03 watermark 12:01
	// record 12:11 watermark 12:09
	// record 12:08 watermark 12:09
	// record 12:13 watermark 12:11
}

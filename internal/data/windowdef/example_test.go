package windowdef_test

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/window"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

func clock(ms int64) string { return time.UnixMilli(ms).UTC().Format("15:04:05.999") }

// A record belongs to one tumbling window, which closes when the watermark reaches its end plus the grace period.
func ExampleTumbling() {
	w := windowdef.Tumbling(10 * time.Minute).Grace(time.Minute)
	start := w.First(noon.Add(7 * time.Minute).UnixMilli())
	fmt.Println(clock(start), "to", clock(w.EndOf(start)), "closes at", clock(w.ClosesAt(start)))
	// Output: 12:00:00 to 12:10:00 closes at 12:11:00
}

// Hopping windows overlap, so a record at 12:07 belongs to two of them.
func ExampleHopping() {
	w := windowdef.Hopping(10*time.Minute, 5*time.Minute)
	at := noon.Add(7 * time.Minute).UnixMilli()
	for start := w.First(at); start <= w.Last(at); start = w.Next(start) {
		fmt.Println(clock(start), "to", clock(w.EndOf(start)))
	}
	// Output:
	// 12:00:00 to 12:10:00
	// 12:05:00 to 12:15:00
}

// A calendar day starts at midnight in its time zone.
func ExampleCalendar() {
	w := windowdef.Calendar(windowdef.Day, time.FixedZone("JST", 9*60*60))
	start := w.First(noon.UnixMilli())
	fmt.Println(window.Millis(start, w.EndOf(start)))
	// Output: [2025-12-31T15:00:00Z, 2026-01-01T15:00:00Z)
}

// A record exactly one gap after the last still joins the session, so the session closes a millisecond later.
func ExampleGap() {
	w, last := windowdef.Gap(5*time.Minute), noon.UnixMilli()
	fmt.Println("12:05 joins:", w.Touches(last, last, noon.Add(5*time.Minute).UnixMilli()))
	fmt.Println("closes at", clock(w.ClosesAt(last)))
	// Output:
	// 12:05 joins: true
	// closes at 12:05:00.001
}

// Each record ends a sliding window, which includes both of its bounds.
func ExampleSliding() {
	w := windowdef.Sliding(10 * time.Minute)
	fmt.Println(window.Millis(w.EndingAt(noon.UnixMilli())))
	// Output: [2026-01-01T11:50:00Z, 2026-01-01T12:00:00.001Z)
}

// Cumulative windows share the start of their period. The first that contains 12:25 ends with that record's step.
func ExampleCumulative() {
	w := windowdef.Cumulative(10*time.Minute, windowdef.Tumbling(time.Hour))
	at := noon.Add(25 * time.Minute).UnixMilli()
	fmt.Println(clock(w.Start(at)), "to", clock(w.Steps().EndOf(w.Steps().First(at))))
	// Output: 12:00:00 to 12:30:00
}

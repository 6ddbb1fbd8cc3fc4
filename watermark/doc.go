// Package watermark defines how a source tracks the progress of event time.
//
// A watermark says that no older record is expected. It closes windows, fires timers, and decides which records are late. Create a
// [Strategy] with [Bounded], refine it with [Strategy.Idle], [Strategy.AdvanceWhenIdle] and [Strategy.MaxAhead], and pass it to
// stream.Watermarks:
//
//	watermark.Bounded(10*time.Second).Idle(time.Minute)
package watermark

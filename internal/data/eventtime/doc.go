// Package eventtime tracks the progress of event time.
//
// A watermark w means that no record older than w is expected. Each source [Partition] derives one from its highest
// event time minus the out-of-order bound. Watermark records propagate it through repartition topics
// ([Progress]), and [Merge] takes the minimum over the inputs of a task. A partition is excluded from the minimum only
// once it is confirmed to be idle ([Idleness]).
//
// Each record also has a carried watermark: the watermark of its source partition just before the record was read. It
// crosses repartition topics in a header ([AppendCarried]) and decides whether the record is late, so lateness depends
// on the data and not on arrival timing.
//
// All types are pure state machines over int64 milliseconds; they read no clock and start no goroutines. Unless noted,
// each value belongs to one task and is not safe for concurrent use.
package eventtime

import "math"

// None means that there is no watermark yet. It is less than every event time.
const None int64 = math.MinInt64

// Infinite is the watermark at the end of a bounded run. It is greater than every event time.
const Infinite int64 = math.MaxInt64

// satAdd returns a+b for b >= 0, saturating at Infinite.
func satAdd(a, b int64) int64 {
	if sum := a + b; sum >= a {
		return sum
	}
	return Infinite
}

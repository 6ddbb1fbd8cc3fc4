// Package aggregate provides built-in aggregate functions for Summarize: count, sum, average, minimum, maximum, first,
// last, top N and bounded lists. Package sketch provides approximate aggregates.
//
//	orders.GroupByKey().Summarize("revenue", aggregate.Sum(Order.Amount))
//
// [All] computes several aggregates in one struct, and therefore in one state store:
//
//	type Customer struct {
//		Orders  int64
//		Revenue int64
//		Largest aggregate.Pick[int64]
//	}
//
//	aggregate.All(
//		aggregate.Into(func(c *Customer) *int64 { return &c.Orders }, aggregate.Count[Order]()),
//		aggregate.Into(func(c *Customer) *int64 { return &c.Revenue }, aggregate.Sum(Order.Amount)),
//		aggregate.Into(func(c *Customer) *aggregate.Pick[int64] { return &c.Largest }, aggregate.Max(Order.Amount)),
//	)
//
// A field may be added in a later version; it starts empty in existing rows, so a grouped table needs a backfill. If a
// function fails or a sum overflows, the value changes none of the fields.
//
// All aggregates can be merged, so they work with overlapping windows and sessions. Grouped tables also need to remove
// values, which [Count], [Sum] and [Average] support.
//
// Bridged sessions are merged in time order, before the bridging record is added. In a grouped table, Sum and Average
// keep floats of magnitude 2^53 or more in a separate sum, so that they do not erase the rest. Package sketch is separate
// so that only its users compile its dependencies.
package aggregate

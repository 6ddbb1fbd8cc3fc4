package stream

// AnyOrder declares that the aggregation, processor or shared store called name gives the same results for any order of its records,
// like a Reduce that adds integers. Unless something else in its task or downstream depends on order, the task then need not merge the
// writers of its repartition topics by time, which saves CPU and memory. "streamrun describe" lists what depends on order.
//
// Count, and Summarize with aggregate.Count, Sum, Average, Min and Max, need no declaration. Build rejects one for an aggregation with a
// TTL, sessions or a global window. It cannot check the function: if that does depend on order, a replay can give other results.
func (top *Topology) AnyOrder(name string) { top.graph.AllowAnyOrder(name) }

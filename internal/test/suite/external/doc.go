// Package external tests effects outside of Kafka: Stream.MapDurable, and sinks whose position Weir keeps in Kafka. It tests their
// semantics in streamtest, and crashes, rebalances and hanging calls on the embedded broker.
package external

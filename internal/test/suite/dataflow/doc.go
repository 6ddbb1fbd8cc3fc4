// Package dataflow tests, through the public API, how records are routed and timestamped: joins, topics that are declared
// twice, redriven dead letters, and features of the DSL together. It also tests partial aggregates: when a repartition sends them, what
// happens if they fail, and how later releases read them.
package dataflow

// Package dataflow tests, through the public API, how records are routed and timestamped: joins, topics that are declared
// twice, redriven dead letters, and features of the DSL together. It also tests partial aggregates: when a repartition sends them, what
// happens if they fail, and how later releases read them.
//
// TestGeneratedRedrives generates jobs from forks, calls, processors, joins, repartition topics, windows and tables, in which every
// function fails for some values. It redrives the dead letters in a random order while the functions are fixed. Each sink must then
// equal a model without failures. A redrive reorders records, so these jobs do not depend on order, and no window closes.
//
//	WEIR_CASES=3000 go test ./internal/test/suite/dataflow -run TestGeneratedRedrives
package dataflow

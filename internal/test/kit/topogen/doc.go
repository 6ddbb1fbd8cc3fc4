// Package topogen generates whole jobs from the operators of the DSL, with conditions that must not change their results.
// Package batch computes what each must write. The tests of this package run them in streamtest, and TestGenerated in package
// sim runs them on the unmodified engine.
//
//	WEIR_CASES=20000 go test ./internal/test/kit/topogen -run TestStreamtest -v
//	WEIR_CASES=20000 go test ./internal/test/suite/sim -run TestGenerated -timeout 0 -v
//
// Each seed builds its job around one pair of adjacent operators, so that consecutive seeds cover all pairs. A failing case
// is shrunk and printed as Go; add it to [Regressions] with the fix.
//
// A new operator needs an Op and a rule in package batch, a case in the builder, and parameters in randomNode.
//
// The conditions that must not matter are: transactional, aborted, compacted and undecodable input; a backlog or live input; brokers at
// different distances; both transaction protocols; commit intervals from 2 ms to 3 s; short queues; a crash;
// and an inserted Repartition, MapDurable or topic. Combining is on, off, or switched at random between commits. Results that are due
// must appear within a bounded simulated time.
//
// A long run reports which pairs of operators it has covered, and checks that none is missing. "make check" fails if the DSL has an
// operator that the generator neither uses nor excludes with a reason.
//
// # Order across partitions
//
//	WEIR_CASES=10000 go test ./internal/test/kit/topogen -run TestOrdered -v
//
// These jobs have folds, re-keyed lookups, and timers that each record resets. Package batch
// sorts the whole input of each task, and so computes the result of a replay.
//
// Package batch cannot compute every sink. It cannot compute some results at the end of a bounded run, the changes of foreign-key joins
// and windowed tables, the expiry of tables that are looked up, and some deadlines that are set in the past. Such a sink must equal
// that of a second run, on a backlog with other commits and queues. The job is rejected only if a limit in docs/concepts/order.md lies
// upstream of that sink. The command prints the share of each outcome.
package topogen

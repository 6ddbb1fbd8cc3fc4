// Package deployments tests backfills, deployments and rollbacks on the embedded broker, in simulated time. Package sim has the generated
// cases.
//
// TestSequencesOnExpiringTopics edits and rolls back a job with a total, a window, a lookup and a table aggregate, while retention and
// compaction remove input. The job may have calls, a global table, delayed redrives and corrected sinks. The test follows a random
// remedy of each refusal, and compares the sinks with a model. It fails on an unknown remedy, and on a further cause of refusal that
// was not printed with the remedy. -v prints the share of each refusal and remedy.
//
// TestOrdinaryReleasesInAnyOrder deploys the most common edits in random order, such as a new field in a window or a changed filter.
// After their remedies, the results must be exact.
//
// TestGeneratedRedriveHistories mixes redrives, backfills and restores on one job. TestGeneratedLateRedrives lets payments fail at each
// stage of a billing job, and redrives them days and releases later. Each payment must be in every result once, or in an open dead
// letter. A receiver must get one idempotency key for each, and a second job on the same topic must see no copy.
//
//	WEIR_TESTS=integration WEIR_CASES=100 go test ./internal/test/suite/deployments -run TestGeneratedRedriveHistories
//	WEIR_TESTS=integration WEIR_CASES=100 go test ./internal/test/suite/deployments -run TestGeneratedLateRedrives
package deployments

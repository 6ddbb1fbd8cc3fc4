// Package trips tests a saga on Kafka and PostgreSQL through generated releases and histories.
//
//	WEIR_TESTS=thorough go test -v -timeout 30m ./postgres/internal/test/trips
//
// The test books 1,000 trips with parallel steps and a signal, through postgres.Participant. The histories have cancel requests,
// refusals, repeated starts, and rollbacks to a real savepoint. The participants' table is checked after every round of commands. Every
// saga must end with all steps done or all undone, if necessary after the remedy that its reason names.
//
// The test prints its -seed, which repeats the releases. The order of events also depends on timing.
//
// TestGeneratedHistories in package event/saga runs such histories in streamtest, with models of the participants and of restores. It
// also loses messages, fires timeouts, removes steps and moves the pivot, and checks the data of completed sagas.
package trips

// Package checkout builds postgres/examples/checkout, for its demo and for the chaos test in this package.
//
//	WEIR_TESTS=thorough go test -v -timeout 30m ./postgres/internal/test/checkout
//
// The test runs two instances of the unchanged example on Kafka and PostgreSQL, and posts each of 1,000 orders to both at once. It
// kills and pauses instances, and its triggers make participants fail, hang, or act after their last timeout. It retries stuck sagas,
// repeats every command after its saga has ended, and checks the participants' tables.
package checkout

// Package faultmatrix is the fault matrix. Each request type that Weir sends while committing, restoring or rebalancing is
// rejected, lost, applied without a response, or delivered late, under sparse and under steady input. The tasks then move to
// another instance and back, and every input must have been counted exactly once.
//
// A cell fails if its fault did not fire, or if a running instance sends a request type that the matrix does not list.
//
// The matrix runs under both transaction protocols, and while transaction.version is raised from 0 to 2.
//
//	WEIR_TESTS=thorough go test ./internal/test/suite/faultmatrix -run Embedded           # all cells, in simulated time
//	WEIR_TESTS=thorough go test ./internal/test/suite/faultmatrix -run Kafka -timeout 4h  # all cells, on three real brokers of each version
//	WEIR_TESTS=integration go test ./internal/test/suite/faultmatrix -run Embedded/commit-OffsetCommit-late  # cells by name
//	go run ./internal/test/cmd/mistakes -matrix                                      # bugs that the matrix must find
//
// Sparse input matters because no later write can then hide a wrong offset. The matrix also runs through an overflow of the producer
// epoch. The flag -commit-interval 2ms runs it at another commit interval.
package faultmatrix

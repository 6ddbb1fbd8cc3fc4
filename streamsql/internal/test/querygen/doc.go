// Package querygen generates streaming SQL jobs with their input, and equivalent queries for PostgreSQL.
//
// Every query has one correct result: row numbers have no ties, no row is late, and no expression fails, even on rows that are
// retracted later. The tests compare the results, and separately compare expressions on edge values, where errors must agree too.
//
//	WEIR_TESTS=integration WEIR_CASES=1000 go test ./streamsql/internal/test/querygen
//
// The input has NULLs, updates and deletes. Each query runs under one of streamtest.Variants, or under all with -all-variants. A test
// fails if a function or construct is never generated. testdata has written queries, such as those of TPC-H with correlated subqueries.
//
// Each query also runs in serial mode, where its rows after every commit must equal PostgreSQL's for the input so far. A query whose
// rows wait for the watermark is compared only at its end, since PostgreSQL has no watermark.
package querygen

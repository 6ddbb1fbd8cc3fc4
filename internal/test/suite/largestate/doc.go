// Package largestate tests that a job stays within its memory limit when queries, a Clear or a savepoint touch more state than fits in it.
// Each job runs in processes of its own, whose peak memory is compared with the limit. Only Linux reports that peak.
package largestate

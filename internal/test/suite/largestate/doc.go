// Package largestate tests that a job stays within its memory limit when queries or a Clear touch more state than fits in it, also beside
// the inputs of package largeinputs. Each job runs in processes of its own, whose peak memory is compared with the limit. Only Linux
// reports that peak.
package largestate

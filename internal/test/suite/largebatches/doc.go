// Package largebatches tests jobs whose input has compressed batches that are large beside the memory limit. Each job runs in a process of
// its own, which is killed if it exceeds that limit.
package largebatches

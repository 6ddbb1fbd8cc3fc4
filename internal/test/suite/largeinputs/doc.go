// Package largeinputs tests jobs whose input is large beside a limit: compressed batches beside the memory limit, and records beside
// max.message.bytes. Each job runs in a process of its own, which is killed if it exceeds its memory limit.
package largeinputs

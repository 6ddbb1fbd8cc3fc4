// Package task runs one sub-topology on one partition number. A task reads its input queues, pushes records through its
// operators, tracks its watermark, fires windows and timers, and takes part in commits. It starts no goroutines, reads
// no system clock and sends no requests: its worker supplies records and time.
package task

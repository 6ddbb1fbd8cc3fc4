// Command downtime measures for how long the tasks of a job make no progress when an instance is stopped, killed or added, and how
// many records are then done again. Three instances of a job that counts by key run as processes on a cluster of three brokers,
// with steady input; a reader of committed results measures the longest time without one, in each partition.
//
//	go run ./internal/test/downtime -state 1g -standbys 0,1
//
// With -steady 1h there are no such events: one more instance comes and goes under steady load, and the table says by how much the
// memory, goroutines, open files and disk of the others grow.
//
// Standard output is a table in Markdown, or with -json a line for each event and the table on standard error.
package main

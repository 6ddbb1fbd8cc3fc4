// Command downtime measures how long tasks stall, and how many records are reprocessed, when an instance is stopped,
// killed or added. Three instances of a count-by-key job run on three brokers under constant load. A read_committed
// consumer measures the longest gap between results in each partition.
//
//	go run ./benchmarks/downtime -state 1g -standbys 0,1
//
// A last run adds Deduplicate to the job, and kills an instance after the standby replicas have followed a month of event time. -old
// selects only that run.
//
// With -steady 1h it runs a soak test instead: a fourth instance repeatedly joins and leaves, and the report shows the
// growth of the other instances' memory, goroutines, open files and disk usage.
//
// Standard output is a Markdown table. With -json it is one JSON line per event, and the table goes to standard error.
package main

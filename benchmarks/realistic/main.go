// Command realistic compares Weir with Kafka Streams on jobs that decode orders from compressed topics, on a backlog and at steady
// rates. It starts a Kafka broker, measures each system's process from outside, and verifies all output.
//
//	go run ./benchmarks/realistic [-only map,join] [-sys weir,kstreams] [-loads backlog,5000] > results.jsonl
//
// It prints one JSON object per load to standard output, and Markdown tables to standard error. The exit status is 1 if a run
// fails or its output is incorrect. See benchmarks/README.md for the method.
package main

import "github.com/weirstream/weir/benchmarks/internal/realistic"

func main() { realistic.Compare() }

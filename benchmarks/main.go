// Command benchmarks measures Weir's throughput on five jobs with JSON orders, and verifies all their output. It takes about five minutes.
//
//	go run ./benchmarks                           # on an embedded broker
//	go run ./benchmarks -brokers localhost:9092   # on your brokers
//
// It prints a Markdown table. The exit status is 1 if a run fails or its output is incorrect. README.md describes the method, and the
// commands in the subdirectories, which compare Weir with other systems.
package main

import "github.com/weirstream/weir/benchmarks/internal/realistic"

func main() { realistic.Throughput() }

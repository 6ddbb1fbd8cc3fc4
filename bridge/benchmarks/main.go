// Command benchmarks compares each bridge, in each direction, with a plain client loop that waits for the same acknowledgements.
// It starts Kafka and the other brokers, and verifies every message.
//
//	go run ./bridge/benchmarks [-only nats,rabbitmq] [-direction in] [-n 100000] [-rounds 3] > results.jsonl
//
// It prints one JSON object per bridge and direction to standard output, and a Markdown table to standard error. The exit status is 1
// if a run fails or its output is incorrect. benchmarks/README.md describes the method.
package main

import "github.com/weirstream/weir/bridge/internal/test/throughput"

// brokers has an entry for each bridge configuration. The file of each broker adds its own.
var brokers = map[string]throughput.Broker{}

func main() { throughput.Main(brokers) }

package engine

import (
	"fmt"
	"strings"
)

// warnOfAtLeastOnce names the operators whose results need exactly-once.
func warnOfAtLeastOnce(cfg *Config) {
	var names []string
	for _, n := range cfg.Plan.NeedTransactions() {
		names = append(names, fmt.Sprintf("%s (%s)", n.Declared(), n.Where))
	}
	if len(names) > 0 && !cfg.ExactlyOnce {
		cfg.Log.Warn("under at_least_once, a crash can leave the results of these operators wrong until they are backfilled; "+
			"set guarantee to exactly_once to prevent that", "operators", strings.Join(names, ", "))
	}
}

// warnOfManyWorkers warns if the smallest buffers of the workers that can get a task would take more than half of MemoryLimit. tasks has
// the count of each sub-topology.
func warnOfManyWorkers(cfg *Config, tasks []int32) {
	var total int64
	for _, n := range tasks {
		total += int64(n)
	}
	const perWorker = 2 * minWorkerBuffer
	if busy, fit := min(int64(cfg.Workers), total), max(cfg.MemoryLimit/perWorker, 1); busy > fit {
		cfg.Log.Warn(fmt.Sprintf("the workers' buffers can exceed the memory limit on a backlog; set workers to at most %d, "+
			"or memory-limit to at least %dMiB", fit, busy*perWorker>>20), "workers", cfg.Workers, "memory_limit", cfg.MemoryLimit)
	}
}

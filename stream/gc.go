package stream

import (
	"cmp"
	"fmt"
	"log/slog"
	"math"
	"os"
	"runtime/debug"

	"github.com/weirstream/weir/internal/runtime/engine"
	"github.com/weirstream/weir/internal/sys/cgroup"
)

// contained is the memory limit of the process's container; tests replace it.
var contained = cgroup.Memory

// memoryFor returns the MemoryLimit of an app that was given none: the default, or
// what its container leaves it. An app that has its process for itself gets all of
// that; others get no more than the default. Whoever limits Go's memory has planned
// with the default.
func memoryFor(alone bool) int64 {
	limit, _ := contained()
	if limit == 0 || debug.SetMemoryLimit(-1) != math.MaxInt64 {
		return defaultMemory
	}
	share := cgroup.ForApp(limit, 1)
	if alone {
		return share
	}
	return min(share, defaultMemory)
}

// tellOfMemory says what follows from the container's limit, if MemoryLimit does.
func tellOfMemory(log *slog.Logger, memoryLimit int64) {
	limit, file := contained()
	if limit == 0 || memoryLimit != cgroup.ForApp(limit, 1) {
		return
	}
	mib := func(bytes int64) string { return fmt.Sprintf("%d MiB", bytes>>20) }
	caches, pebble := engine.Shares(memoryLimit)
	attrs := []any{"container", mib(limit), "file", file, "memory_limit", mib(memoryLimit), "caches", mib(caches), "pebble", mib(pebble)}
	if heap := debug.SetMemoryLimit(-1); heap != math.MaxInt64 {
		attrs = append(attrs, "go_memory_limit", mib(heap))
	}
	log.Info("memory is planned by the container's limit, since neither memory-limit nor GOMEMLIMIT is set", attrs...)
}

// gcPercent is how much garbage may lie about, in percent of what is alive. At
// Go's default of 100 the collector takes a fifth of the CPU time of a job with
// little state; there is memory to spare then. Where there is not, the memory
// limit makes it work harder.
const gcPercent = 200

// limitMemory sets the garbage collector for an app with that MemoryLimit, 0 for
// the default, unless the environment does, and returns what undoes it. It is
// for processes that do nothing else.
func limitMemory(limit int64) (undo func()) {
	if os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
		return func() {}
	}
	limit = cmp.Or(limit, defaultMemory)
	percent := debug.SetGCPercent(gcPercent)
	bytes := debug.SetMemoryLimit(engine.GoLimit(limit))
	return func() {
		debug.SetGCPercent(percent)
		debug.SetMemoryLimit(bytes)
	}
}

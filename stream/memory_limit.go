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

// containerMemory returns the cgroup memory limit. Tests replace it.
var containerMemory = cgroup.Memory

// defaultMemoryLimit derives MemoryLimit from the container's limit. An app that owns the process gets the full
// available share; otherwise the share is capped at defaultMemory. If a Go memory limit is set, the result is
// defaultMemory, on the assumption that the user sized that limit for it.
func defaultMemoryLimit(ownsProcess bool) int64 {
	limit, _ := containerMemory()
	if limit == 0 || debug.SetMemoryLimit(-1) != math.MaxInt64 {
		return defaultMemory
	}
	share := cgroup.ForApp(limit, 1)
	if ownsProcess {
		return share
	}
	return min(share, defaultMemory)
}

// logMemoryBudget logs how memory is divided, if memoryLimit was derived from the container's limit.
func logMemoryBudget(log *slog.Logger, memoryLimit int64) {
	limit, file := containerMemory()
	if limit == 0 || memoryLimit != cgroup.ForApp(limit, 1) {
		return
	}
	mib := func(bytes int64) string { return fmt.Sprintf("%d MiB", bytes>>20) }
	caches, pebble := engine.MemoryShares(memoryLimit)
	attrs := []any{"container", mib(limit), "file", file, "memory_limit", mib(memoryLimit), "caches", mib(caches), "pebble", mib(pebble)}
	if heap := debug.SetMemoryLimit(-1); heap != math.MaxInt64 {
		attrs = append(attrs, "go_memory_limit", mib(heap))
	}
	log.Info("memory budget derived from the container limit because neither memory-limit nor GOMEMLIMIT is set", attrs...)
}

// gcPercent is the GOGC value that Main uses. At Go's default of 100, garbage collection takes a fifth of the CPU time
// of a job with little state. When memory is scarce, the Go memory limit triggers collections earlier.
const gcPercent = 200

// configureGC tunes the garbage collector for the given MemoryLimit (0 for the default), unless GOGC or GOMEMLIMIT is
// set. The settings are process-wide, so use it only if the app owns the process. undo restores them.
func configureGC(limit int64) (undo func()) {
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

package main

import (
	"log/slog"
	"os"
	"strconv"

	"github.com/weirstream/weir/internal/job/settings"
	"github.com/weirstream/weir/internal/sys/cgroup"
)

// shareMemory divides what a container leaves to apps among several instances, each
// of which would take it for itself, unless the user has set how much each has.
func shareMemory(v settings.Values, count int, contained func() (int64, string), log *slog.Logger) {
	limit, file := contained()
	if _, given := v["memory-limit"]; given || limit == 0 || count < 2 || os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	each := cgroup.ForApp(limit, count)
	v["memory-limit"] = settings.Value{Text: strconv.FormatInt(each, 10), Origin: file}
	log.Info("the instances share the container's memory, since neither memory-limit nor GOMEMLIMIT is set",
		"container", limit, "file", file, "memory_limit_of_each", each)
}

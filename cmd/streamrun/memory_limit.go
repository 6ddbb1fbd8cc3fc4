package main

import (
	"log/slog"
	"os"
	"strconv"

	"github.com/weirstream/weir/internal/job/settings"
	"github.com/weirstream/weir/internal/sys/cgroup"
)

// shareMemory divides the container's memory limit among count instances, unless the user has set a limit. Otherwise
// each instance would size itself for the whole container.
func shareMemory(v settings.Values, count int, containerLimit func() (int64, string), log *slog.Logger) {
	limit, file := containerLimit()
	if _, given := v["memory-limit"]; given || limit == 0 || count < 2 || os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	each := cgroup.ForApp(limit, count)
	v["memory-limit"] = settings.Value{Text: strconv.FormatInt(each, 10), Origin: file}
	log.Info("dividing the container memory limit among the job processes, because neither memory-limit nor GOMEMLIMIT is set",
		"container", limit, "file", file, "memory_limit_of_each", each)
}

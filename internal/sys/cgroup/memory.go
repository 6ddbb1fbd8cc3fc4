// Package cgroup reads the memory limit of the process's container.
package cgroup

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Memory returns the container's memory limit in bytes and the cgroup file that sets it. The limit is 0 if there is
// none.
func Memory() (limit int64, file string) { return memory(os.DirFS("/")) }

// MinBudget is the smallest memory budget of an application, in bytes.
const MinBudget = 16 << 20

// DefaultBudget is the memory budget of an application outside a container, in bytes.
const DefaultBudget = 512 << 20

// ForApp returns the memory budget of each of apps applications that share a container. It reserves 10% of the limit
// for the kernel and for other commands run in the container.
func ForApp(limit int64, apps int) int64 { return max((limit-limit/10)/int64(apps), MinBudget) }

// unlimited is the threshold at which a cgroup v1 value means no limit: MaxInt64, rounded down for any page size.
const unlimited = 1<<63 - 1<<20

// files lists the limit files by file system type. memory.high counts because the kernel throttles a process above it.
var files = map[string][]string{"cgroup2": {"memory.max", "memory.high"}, "cgroup": {"memory.limit_in_bytes"}}

// memory returns the lowest limit of the process's cgroup and its visible ancestors.
func memory(root fs.FS) (limit int64, file string) {
	groups := read(root, "proc/self/cgroup")
	for line := range strings.Lines(read(root, "proc/self/mountinfo")) {
		mount, source, ok := strings.Cut(strings.TrimSpace(line), " - ")
		at, is := strings.Fields(mount), strings.Fields(source)
		if !ok || len(at) < 5 || len(is) < 3 || files[is[0]] == nil {
			continue
		}
		if is[0] == "cgroup" && !slices.Contains(strings.Split(is[2], ","), "memory") {
			continue
		}
		for dir := relativeToMount(at[3], groupOf(groups, is[0])); ; dir = path.Dir(dir) {
			for _, name := range files[is[0]] {
				name = path.Join(at[4], dir, name)
				n, err := strconv.ParseInt(strings.TrimSpace(read(root, name[1:])), 10, 64) // fails for "max"
				if err == nil && n > 0 && n < unlimited && (limit == 0 || n < limit) {
					limit, file = n, name
				}
			}
			if dir == "/" {
				break
			}
		}
	}
	return limit, file
}

// groupOf returns the path of the process's control group for memory.
func groupOf(groups, version string) string {
	for line := range strings.Lines(groups) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) < 3 {
			continue
		}
		if version == "cgroup2" && parts[0] == "0" || version == "cgroup" && slices.Contains(strings.Split(parts[1], ","), "memory") {
			return parts[2]
		}
	}
	return "/"
}

// relativeToMount returns the path of group within a mount rooted at top. It returns "/" if group is top or lies
// outside it.
func relativeToMount(top, group string) string {
	rest, ok := strings.CutPrefix(group, strings.TrimSuffix(top, "/")+"/")
	if !ok || strings.HasPrefix(rest, "..") {
		return "/"
	}
	return path.Join("/", rest)
}

func read(root fs.FS, name string) string {
	text, err := fs.ReadFile(root, name)
	if err != nil {
		return "" // not Linux, no such limit, or no permission
	}
	return string(text)
}

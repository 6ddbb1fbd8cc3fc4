// Package cgroup reads how much memory the container of this process lets it
// take.
package cgroup

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Memory returns the container's limit in bytes, and the file that says it; 0 if
// there is none.
func Memory() (limit int64, file string) { return memory(os.DirFS("/")) }

// Least is the least memory that an app can plan with, in bytes.
const Least = 16 << 20

// ForApp is how much of a container's memory an app may plan with, if the container
// is there for that many. The rest is for what cannot be planned: the kernel's
// memory and that of commands that somebody runs in the container.
func ForApp(limit int64, apps int) int64 { return max((limit-limit/10)/int64(apps), Least) }

// unlimited is from what on the first version of cgroups means no limit: the
// greatest number, rounded down to pages of any size.
const unlimited = 1<<63 - 1<<20

// files are those that hold limits, by the type of file system that they are in.
// From memory.high on, the kernel slows a process down until it has taken back what
// it can.
var files = map[string][]string{"cgroup2": {"memory.max", "memory.high"}, "cgroup": {"memory.limit_in_bytes"}}

// memory looks into each control group that the process is in and may see, since
// the limits of outer ones hold for it too.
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
		for dir := below(at[3], groupOf(groups, is[0])); ; dir = path.Dir(dir) {
			for _, name := range files[is[0]] {
				name = path.Join(at[4], dir, name)
				n, err := strconv.ParseInt(strings.TrimSpace(read(root, name[1:])), 10, 64) // "max" is no number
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

// below returns where a control group is in a mount that shows what is below
// another: at its top if it is that one, or if it is not there.
func below(top, group string) string {
	rest, ok := strings.CutPrefix(group, strings.TrimSuffix(top, "/")+"/")
	if !ok || strings.HasPrefix(rest, "..") {
		return "/"
	}
	return path.Join("/", rest)
}

func read(root fs.FS, name string) string {
	text, err := fs.ReadFile(root, name)
	if err != nil {
		return "" // no Linux, no such limit, or not for us to see
	}
	return string(text)
}

package cgroup

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

// TestMemory covers cgroup v1 and v2 layouts, inside and outside containers.
func TestMemory(t *testing.T) {
	const v2Mount = "30 23 0:26 / /sys/fs/cgroup rw,nosuid - cgroup2 cgroup2 rw,nsdelegate\n"
	for _, test := range []struct {
		name   string
		mounts string
		groups string
		files  map[string]string
		limit  int64
		file   string
	}{
		{"a pod", v2Mount, "0::/\n", map[string]string{"memory.max": "1073741824\n", "memory.high": "max\n"},
			1 << 30, "/sys/fs/cgroup/memory.max"},
		{"a pod with memory.high", v2Mount, "0::/\n", map[string]string{"memory.max": "1073741824\n", "memory.high": "966367641\n"},
			966367641, "/sys/fs/cgroup/memory.high"},
		{"a parent slice with a lower limit", v2Mount, "0::/jobs.slice/weir.service\n", map[string]string{
			"jobs.slice/memory.max": "500000000\n", "jobs.slice/weir.service/memory.max": "600000000\n",
		}, 500000000, "/sys/fs/cgroup/jobs.slice/memory.max"},
		{"a machine", v2Mount, "0::/user.slice\n", map[string]string{"user.slice/memory.max": "max\n"}, 0, ""},
		{"a cgroup outside the mount", v2Mount, "0::/../other\n", map[string]string{"memory.max": "7000000\n"},
			7000000, "/sys/fs/cgroup/memory.max"},
		{"a pod, version 1", "36 32 0:33 /kubepods/pod1/c1 /sys/fs/cgroup/memory ro master:15 - cgroup cgroup rw,memory\n",
			"5:cpu,cpuacct:/kubepods/pod1/c1\n4:memory:/kubepods/pod1/c1\n0::/\n", map[string]string{"memory/memory.limit_in_bytes": "268435456\n"},
			256 << 20, "/sys/fs/cgroup/memory/memory.limit_in_bytes"},
		{"a service, both versions", "36 32 0:33 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n" +
			"37 32 0:34 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu\n42 32 0:39 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n",
			"4:memory:/a/b\n1:cpu:/c\n0::/\n", map[string]string{
				"memory/memory.limit_in_bytes": "9223372036854771712\n", "memory/a/memory.limit_in_bytes": "9223372036854771712\n",
				"memory/a/b/memory.limit_in_bytes": "268435456\n", "cpu/memory.limit_in_bytes": "1\n",
			}, 256 << 20, "/sys/fs/cgroup/memory/a/b/memory.limit_in_bytes"},
		{"no limit, version 1", "36 32 0:33 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n", "4:memory:/\n",
			map[string]string{"memory/memory.limit_in_bytes": "9223372036854771712\n"}, 0, ""},
		{"no Linux", "", "", nil, 0, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			root := fstest.MapFS{
				"proc/self/mountinfo": {Data: []byte("23 1 8:1 / / rw - ext4 /dev/sda1 rw\n" + test.mounts)},
				"proc/self/cgroup":    {Data: []byte(test.groups)},
			}
			for name, text := range test.files {
				root["sys/fs/cgroup/"+name] = &fstest.MapFile{Data: []byte(text)}
			}
			limit, file := memory(root)
			require.Equal(t, test.limit, limit)
			require.Equal(t, test.file, file)
		})
	}
}

package cgroup

import (
	"bytes"
	"slices"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

// The input is the process's mountinfo and cgroup files, and the content of a limit's file, separated by NUL bytes.
func FuzzMemoryLimit(f *testing.F) {
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		parts := bytes.SplitN(slices.Concat(data, []byte("\x00\x00")), []byte{0}, 4)
		root := fstest.MapFS{"proc/self/mountinfo": {Data: parts[0]}, "proc/self/cgroup": {Data: parts[1]}}
		for _, name := range []string{"g/a/memory.max", "g/memory.limit_in_bytes"} {
			root[name] = &fstest.MapFile{Data: parts[2]}
		}
		limit, file := memory(root)
		require.True(t, 0 <= limit && limit < unlimited, limit)
		require.Equal(t, limit == 0, file == "")
	}, []byte("30 23 0:26 / /g rw - cgroup2 cgroup2 rw\n\x000::/a/b\n\x001073741824\n"),
		[]byte("36 32 0:33 /pod /g ro master:15 - cgroup cgroup rw,memory\n\x004:cpu,memory:/pod/../c\n\x009223372036854771712\n"))
}

package stream

import (
	"io"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/runtime/engine"
)

func TestLimitMemory(t *testing.T) {
	read := func() (percent int, limit int64) {
		percent = debug.SetGCPercent(100)
		debug.SetGCPercent(percent)
		return percent, debug.SetMemoryLimit(-1)
	}
	percent, limit := read()
	t.Setenv("GOGC", "")
	t.Setenv("GOMEMLIMIT", "")
	undo := configureGC(480 << 20)
	set, most := read()
	require.Equal(t, gcPercent, set)
	require.Equal(t, engine.GoLimit(480<<20), most)
	undo()
	set, most = read()
	require.Equal(t, percent, set)
	require.Equal(t, limit, most)

	t.Setenv("GOGC", "50")
	defer configureGC(0)()
	_, most = read()
	require.Equal(t, limit, most, "what the environment says is left alone")
}

// What a container has decides, unless the user has decided.
func TestMemoryOfContainers(t *testing.T) {
	was := containerMemory
	defer func() { containerMemory = was }()
	for _, test := range []struct{ container, alone, part int64 }{
		{0, defaultMemory, defaultMemory},
		{10 << 30, 9 << 30, defaultMemory},
		{100 << 20, 90 << 20, 90 << 20},
		{1 << 20, minMemory, minMemory},
	} {
		containerMemory = func() (int64, string) { return test.container, "memory.max" }
		require.Equal(t, test.alone, defaultMemoryLimit(true), "%+v", test)
		require.Equal(t, test.part, defaultMemoryLimit(false), "%+v", test)
		cfg, err := FromEnv()
		require.NoError(t, err)
		require.Equal(t, test.part, cfg.MemoryLimit, "%+v", test)
	}
	containerMemory = func() (int64, string) { return 100 << 20, "memory.max" }
	undo := configureGC(1 << 30)
	require.EqualValues(t, defaultMemory, defaultMemoryLimit(true), "Go's limit is set")
	undo()

	addrs := fakeWithLines(t)
	run := func(args ...string) string {
		var l log
		require.NoError(t, runMain(t.Context(), lengths, flags(), append(args, "-once", "-brokers", addrs[0], "-state-dir", t.TempDir()),
			io.Discard, &l))
		return l.String()
	}
	said := run()
	require.Equal(t, 1, strings.Count(said, "memory is planned by the container's limit"), said)
	require.Contains(t, said, `container="100 MiB" file=memory.max memory_limit="90 MiB"`)
	require.Contains(t, said, `go_memory_limit="`+strconv.FormatInt(engine.GoLimit(90<<20)>>20, 10)+` MiB"`)
	require.NotContains(t, run("-memory-limit", "64MiB"), "memory is planned")
}

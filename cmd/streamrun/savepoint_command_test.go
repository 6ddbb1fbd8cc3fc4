package main

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
)

func TestSavepointCommandsWorkWithoutJobOrBrokers(t *testing.T) {
	t.Setenv("WEIR_BROKERS", "")
	const id = "20260301T120000Z-1f2e3d4c"
	dest := t.TempDir()
	require.NoError(t, os.CopyFS(dest, os.DirFS("../../internal/storage/savepoint/testdata")))
	location := filepath.Join(dest, id)
	check := func(code int, want string, args ...string) {
		t.Helper()
		var out bytes.Buffer
		require.Equal(t, code, run(t.Context(), append([]string{"savepoint"}, args...), &out, &out), "%s", &out)
		require.Contains(t, out.String(), want)
	}
	check(0, id, "list", dest)
	check(0, `"paused_ms": 80`, "show", location, "--json")
	check(0, "is intact: 2 files, 3 records", "verify", location)
	check(0, "nothing to delete", "prune", dest, "--keep", "1", "--execute")
	check(cli.ExitUsage, "set --keep", "prune", dest, "--execute")
	check(cli.ExitUsage, "a URL needs --job", "list", "s3://bucket/prefix")
	check(cli.ExitUsage, "expected JOB and DEST", "take", dest)
	require.NoError(t, os.Truncate(filepath.Join(location, "data/app-by-key-repartition/0.zst"), 10))
	check(cli.ExitFailed, "truncated to 10 of 44 bytes", "verify", location)
}

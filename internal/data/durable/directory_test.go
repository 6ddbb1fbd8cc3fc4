package durable

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

func TestDirectoriesSurviveAPowerFailure(t *testing.T) {
	for _, dir := range []string{"state", "/var/lib/job/state", "job/state/"} {
		files := vfs.NewCrashableMem()
		require.NoError(t, MkdirAll(files, dir, 0o755))
		require.NoError(t, MkdirAll(files, dir, 0o755), "it exists")
		info, err := files.CrashClone(vfs.CrashCloneCfg{}).Stat(dir)
		require.NoError(t, err)
		require.True(t, info.IsDir())
	}
}

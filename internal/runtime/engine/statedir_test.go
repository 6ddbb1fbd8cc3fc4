package engine

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/query/activity"
	"github.com/weirstream/weir/internal/sys/errclass"
)

// Two apps of one service get the same directory from FromEnv.
func TestDirectoryOfAnotherAppIsRefusedEvenIfLocked(t *testing.T) {
	path := t.TempDir()
	d, err := openDirectory(nil, path, "shop", "", 1)
	require.NoError(t, err)
	_, err = openDirectory(nil, path, "shop", "", 1)
	require.ErrorIs(t, err, errclass.ErrTryAgain)
	_, err = openDirectory(nil, path, "audit", "", 1)
	require.ErrorIs(t, err, errclass.ErrRefused)
	require.NoError(t, d.close())
	_, err = openDirectory(nil, path, "audit", "", 1)
	require.ErrorIs(t, err, errclass.ErrRefused)
}

// A power failure can truncate instance.json. The instance then gets a new ID and no longer assumes that it owns the
// state.
func TestDirectoryWithTruncatedInstanceFileGetsNewID(t *testing.T) {
	path := t.TempDir()
	d, err := openDirectory(nil, path, "app", "", 2)
	require.NoError(t, err)
	require.False(t, d.owned)
	id := d.record.Instance
	require.NoError(t, d.close())

	d, err = openDirectory(nil, path, "app", "", 2)
	require.NoError(t, err)
	require.True(t, d.owned)
	require.Equal(t, id, d.record.Instance)
	require.NoError(t, d.close())

	require.NoError(t, os.Truncate(filepath.Join(path, instanceFile), 0))
	d, err = openDirectory(nil, path, "app", "", 2)
	require.NoError(t, err)
	require.False(t, d.owned)
	require.ErrorContains(t, d.recordErr, "instance.json: ")
	require.NotEqual(t, id, d.record.Instance)
	require.NoError(t, d.close())
}

// A disk error must not be reported as a lock held by another process.
func TestUnwritableDirectoryReportsCause(t *testing.T) {
	for errno, want := range map[syscall.Errno]string{
		syscall.ENOSPC: "the disk is full: free some space",
		syscall.EACCES: "the directory is not writable",
		syscall.EIO:    "check the disk",
	} {
		for _, kind := range []errorfs.OpKind{errorfs.OpMkdirAll, errorfs.OpLock, errorfs.OpCreate} {
			fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == kind {
					return &os.PathError{Op: "open", Path: op.Path, Err: errno}
				}
				return nil
			}))
			_, err := openDirectory(fs, "state", "app", "", 1)
			require.ErrorIs(t, err, errno)
			require.ErrorContains(t, err, "state directory state: open state")
			require.ErrorContains(t, err, want)
		}
	}
}

func TestDirectoryCountsRestartsAndKeepsLastExit(t *testing.T) {
	fs := vfs.NewMem()
	d, err := openDirectory(fs, "state", "app", "", 1)
	require.NoError(t, err)
	since := d.restarts.Since
	require.Equal(t, activity.Restarts{Since: since}, *d.restarts)
	restart := func() activity.Restarts {
		require.NoError(t, d.close())
		d, err = openDirectory(fs, "state", "app", "", 1)
		require.NoError(t, err)
		return *d.restarts
	}

	d.recordExit(errors.New("poison pill"))
	require.Equal(t, activity.Restarts{Count: 1, Since: since, LastExit: activity.ExitFailed, LastError: "poison pill"}, restart())
	require.Equal(t, activity.Restarts{Count: 2, Since: since, LastExit: activity.ExitCrashed}, restart())
	d.recordExit(nil)
	require.Equal(t, activity.Restarts{Count: 3, Since: since, LastExit: activity.ExitStopped}, restart())

	d, err = openDirectory(fs, "", "app", "", 1)
	require.NoError(t, err)
	d.recordExit(nil)
	require.Nil(t, d.restarts, "unknown without a directory")
}

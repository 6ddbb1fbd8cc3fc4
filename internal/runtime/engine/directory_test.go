package engine

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
)

// What says whose the directory is may be lost in a power cut. The instance then goes on under a new id, and nothing in the
// directory is certain to be the app's.
func TestDirectoryThatForgot(t *testing.T) {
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

	require.NoError(t, os.Truncate(filepath.Join(path, recordName), 0))
	d, err = openDirectory(nil, path, "app", "", 2)
	require.NoError(t, err)
	require.False(t, d.owned)
	require.ErrorContains(t, d.illegible, "instance.json: ")
	require.NotEqual(t, id, d.record.Instance)
	require.NoError(t, d.close())
}

// A disk that refuses is not another process that has the directory.
func TestDirectoryThatCannotBeWritten(t *testing.T) {
	for refused, says := range map[syscall.Errno]string{
		syscall.ENOSPC: "the disk is full: make room", syscall.EACCES: "the app may not write there", syscall.EIO: "look after the disk",
	} {
		for _, kind := range []errorfs.OpKind{errorfs.OpMkdirAll, errorfs.OpLock, errorfs.OpCreate} {
			fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == kind {
					return &os.PathError{Op: "open", Path: op.Path, Err: refused}
				}
				return nil
			}))
			_, err := openDirectory(fs, "state", "app", "", 1)
			require.ErrorIs(t, err, refused)
			require.ErrorContains(t, err, "state directory state: open state")
			require.ErrorContains(t, err, says)
		}
	}
}

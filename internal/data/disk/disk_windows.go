package disk

import (
	"cmp"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"
)

// CreateScratch creates a file whose space the system frees however the process ends. dir and prefix are as for os.CreateTemp.
func CreateScratch(dir, prefix string) (*os.File, error) {
	name := filepath.Join(cmp.Or(dir, os.TempDir()), prefix+rand.Text())
	return os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL|windows.O_FILE_FLAG_DELETE_ON_CLOSE, 0o600)
}

// IsFull reports whether err says that a disk or a quota is exhausted.
func IsFull(err error) bool {
	return errors.Is(err, windows.ERROR_DISK_FULL) || errors.Is(err, windows.ERROR_HANDLE_DISK_FULL) ||
		errors.Is(err, windows.ERROR_DISK_QUOTA_EXCEEDED)
}

// IsDeviceError reports whether err says that the device has failed, for example at a bad sector.
func IsDeviceError(err error) bool {
	return errors.Is(err, windows.ERROR_CRC) || errors.Is(err, windows.ERROR_IO_DEVICE)
}

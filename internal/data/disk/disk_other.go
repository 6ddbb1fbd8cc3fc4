//go:build !windows

package disk

import (
	"errors"
	"os"
	"syscall"
)

// CreateScratch creates a file whose space the system frees however the process ends. dir and prefix are as for os.CreateTemp.
func CreateScratch(dir, prefix string) (*os.File, error) {
	file, err := os.CreateTemp(dir, prefix)
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// IsFull reports whether err says that a disk or a quota is exhausted.
func IsFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// IsDeviceError reports whether err says that the device has failed, for example at a bad sector.
func IsDeviceError(err error) bool { return errors.Is(err, syscall.EIO) }

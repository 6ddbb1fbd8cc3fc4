//go:build unix && !linux

package process

import "syscall"

func terminateWithParent(*syscall.SysProcAttr) {}

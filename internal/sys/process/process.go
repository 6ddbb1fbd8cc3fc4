// Package process hides how operating systems differ in naming, starting and stopping programs.
package process

import "runtime"

// Executable returns the path that a program must have to be started on this machine.
func Executable(path string) string {
	if runtime.GOOS == "windows" {
		return path + ".exe"
	}
	return path
}

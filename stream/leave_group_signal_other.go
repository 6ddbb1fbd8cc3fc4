//go:build !unix

package stream

// onLeave does nothing on systems without SIGUSR1.
func onLeave(func()) (stop func()) { return func() {} }

//go:build unix

package stream

import (
	"os"
	"os/signal"
	"syscall"
)

// onLeave calls f when the process receives SIGUSR1. stop removes the handler.
func onLeave(f func()) (stop func()) {
	signals, done := make(chan os.Signal, 1), make(chan struct{})
	signal.Notify(signals, syscall.SIGUSR1)
	go func() {
		select {
		case <-signals:
			f()
		case <-done:
		}
	}()
	return func() { signal.Stop(signals); close(done) }
}

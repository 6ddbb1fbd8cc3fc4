package streamtest

import (
	"fmt"
	"testing"
)

// shrink minimizes a failing case by repeatedly replacing it with the first candidate from smaller that still fails.
func shrink[C any](c C, smaller func(C) []C, fails func(C) bool) C {
	for again := true; again; {
		again = false
		for _, candidate := range smaller(c) {
			if fails(candidate) {
				c, again = candidate, true
				break
			}
		}
	}
	return c
}

// A trial is a testing.TB that records failures without failing the real test.
type trial struct {
	testing.TB
	failure string
	cleanup []func()
}

// try calls f with a trial and returns its failure message, or "".
func try(t testing.TB, f func(t testing.TB)) string {
	own := &trial{TB: t}
	func() {
		defer func() {
			if p := recover(); p != nil && p != any(own) {
				panic(p)
			}
		}()
		defer own.cleanUp()
		f(own)
	}()
	return own.failure
}

func (t *trial) cleanUp() {
	for _, f := range t.cleanup {
		f()
	}
}

// Helper implements testing.TB.
func (t *trial) Helper() {}

// Failed implements testing.TB.
func (t *trial) Failed() bool { return t.failure != "" }

// Cleanup implements testing.TB.
func (t *trial) Cleanup(f func()) { t.cleanup = append(t.cleanup, f) }

// Log implements testing.TB. It discards messages, which would repeat for every case.
func (t *trial) Log(...any) {}

// Errorf implements testing.TB.
func (t *trial) Errorf(format string, args ...any) { t.failure += fmt.Sprintf(format, args...) }

// Fatalf implements testing.TB.
func (t *trial) Fatalf(format string, args ...any) {
	t.Errorf(format, args...)
	panic(t)
}

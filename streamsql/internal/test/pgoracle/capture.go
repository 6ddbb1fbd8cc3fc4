package pgoracle

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
)

// recorder implements the part of testing.TB that streamtest uses.
type recorder struct {
	testing.TB
	err      error
	cleanups []func()
}

// capture returns the failures and panics of f as an error, so that the caller can reduce or count a failing job.
func capture(f func(testing.TB) error) error {
	r := &recorder{}
	r.call(func() { r.record(f(r)) })
	for _, cleanup := range slices.Backward(r.cleanups) {
		r.call(cleanup)
	}
	return r.err
}

// call runs f on a goroutine that Fatal can end.
func (r *recorder) call(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() {
			if p := recover(); p != nil {
				r.Errorf("panic: %v\n%s", p, debug.Stack())
			}
		}()
		f()
	}()
	<-done
}

func (r *recorder) record(err error) { r.err = errors.Join(r.err, err) }

func (r *recorder) Helper()                           {}
func (r *recorder) Log(...any)                        {}
func (r *recorder) Logf(string, ...any)               {}
func (r *recorder) Context() context.Context          { return context.Background() }
func (r *recorder) Failed() bool                      { return r.err != nil }
func (r *recorder) Cleanup(f func())                  { r.cleanups = append(r.cleanups, f) }
func (r *recorder) Errorf(format string, args ...any) { r.record(fmt.Errorf(format, args...)) }
func (r *recorder) Fatal(args ...any)                 { r.Fatalf("%s", fmt.Sprint(args...)) }

func (r *recorder) Fatalf(format string, args ...any) {
	r.Errorf(format, args...)
	runtime.Goexit()
}

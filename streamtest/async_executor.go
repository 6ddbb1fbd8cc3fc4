package streamtest

import (
	"errors"
	"math/rand/v2"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// randomExecutor runs asynchronous calls one at a time on the test's goroutine, in a seeded random order that simulates
// out-of-order completion.
type randomExecutor struct {
	rng   *rand.Rand
	calls []func()
}

func (d *Driver) executor() flow.Executor { return &randomExecutor{rng: d.rng} }

// Go implements flow.Executor. It sometimes runs a call immediately.
func (s *randomExecutor) Go(f func()) {
	if s.calls = append(s.calls, f); s.rng.IntN(4) == 0 {
		s.run()
	}
}

var errNoPendingCalls = errors.New("no pending asynchronous call to wait for")

// Wait implements flow.Executor.
func (s *randomExecutor) Wait() error {
	if len(s.calls) == 0 {
		return errNoPendingCalls
	}
	s.run()
	return nil
}

func (s *randomExecutor) run() {
	i := s.rng.IntN(len(s.calls))
	f := s.calls[i]
	s.calls = append(s.calls[:i], s.calls[i+1:]...)
	f()
}

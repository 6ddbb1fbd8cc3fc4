package streamtest

import (
	"errors"
	"math/rand/v2"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// shuffled runs calls that wait one by one, when they are waited for, in an order
// that the seed chooses: calls end in any order, and nothing runs beside the test.
type shuffled struct {
	rng   *rand.Rand
	calls []func()
}

func (d *Driver) executor() flow.Executor { return &shuffled{rng: d.rng} }

// Go implements flow.Executor. It may be that the call ends at once.
func (s *shuffled) Go(f func()) {
	if s.calls = append(s.calls, f); s.rng.IntN(4) == 0 {
		s.run()
	}
}

var errNothingRuns = errors.New("a call is waited for, and none runs")

// Wait implements flow.Executor.
func (s *shuffled) Wait() error {
	if len(s.calls) == 0 {
		return errNothingRuns
	}
	s.run()
	return nil
}

func (s *shuffled) run() {
	i := s.rng.IntN(len(s.calls))
	f := s.calls[i]
	s.calls = append(s.calls[:i], s.calls[i+1:]...)
	f()
}

package worker

import (
	"context"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// goroutines runs calls that wait, each in a goroutine of its own. How many there
// are at a time is up to who starts them.
type goroutines struct {
	life  context.Context // of the task
	ended chan struct{}
}

func newExecutor(life context.Context) flow.Executor {
	return &goroutines{life: life, ended: make(chan struct{}, 1)}
}

// Go implements flow.Executor.
func (g *goroutines) Go(f func()) {
	go func() {
		f()
		select {
		case g.ended <- struct{}{}:
		default: // somebody will look anyhow
		}
	}()
}

// Wait implements flow.Executor.
func (g *goroutines) Wait() error {
	select {
	case <-g.ended:
		return nil
	case <-g.life.Done():
		return g.life.Err()
	}
}

package console

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/cmd/streamrun/internal/monitor"
	"github.com/weirstream/weir/internal/sys/sleep"
)

const releaseCheckInterval = 5 * time.Second

// A follower serves the console of the release that is running now. The page reloads when it sees another version.
type follower struct {
	current  atomic.Pointer[http.Handler]
	isViewed atomic.Bool // there was a request since the last check
	cancel   context.CancelFunc
	running  sync.WaitGroup
}

func follow(ctx context.Context, m *monitor.Monitor, savepoints string) *follower {
	ctx, cancel := context.WithCancel(ctx)
	f := &follower{cancel: cancel}
	f.current.Store(new(Handler(m, savepoints)))
	f.running.Go(func() {
		for sleep.For(ctx, releaseCheckInterval) == nil {
			if !f.isViewed.Swap(false) {
				continue
			}
			if next := m.Current(ctx); next != m {
				m = next
				f.current.Store(new(Handler(m, savepoints)))
			}
		}
	})
	return f
}

func (f *follower) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.isViewed.Store(true)
	(*f.current.Load()).ServeHTTP(w, r)
}

func (f *follower) close() {
	f.cancel()
	f.running.Wait()
}

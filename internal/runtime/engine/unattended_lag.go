package engine

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/inspect"
	"github.com/weirstream/weir/internal/sys/sleep"
)

const unattendedLagInterval = 5 * time.Second

// unattendedLag reports the lag of an application whose group has no members, because no task does that then. It runs only while this
// instance has no workers, which use the same gauge. The goroutine of Run calls resume and suspend, which do nothing on nil.
type unattendedLag struct {
	cfg      *Config
	topology *describe.Topology
	admin    *kadm.Client
	gauge    *prometheus.GaugeVec

	cancel  context.CancelFunc // nil while suspended
	running sync.WaitGroup
}

// newUnattendedLag returns nil if the instance exports no metrics.
func (e *Engine) newUnattendedLag() *unattendedLag {
	if e.cfg.Metrics == nil {
		return nil
	}
	return &unattendedLag{cfg: e.cfg, topology: describe.Of(e.declared, ""), admin: e.admin, gauge: e.metrics.Lag}
}

func (u *unattendedLag) resume() {
	if u == nil || u.cancel != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	u.cancel = cancel
	u.running.Go(func() {
		defer u.gauge.Reset()
		for sleep.For(ctx, cmp.Or(u.cfg.Replaced.WatchEvery, unattendedLagInterval)) == nil {
			u.update(ctx)
		}
	})
}

func (u *unattendedLag) suspend() {
	if u == nil || u.cancel == nil {
		return
	}
	u.cancel()
	u.running.Wait()
	u.cancel = nil
}

func (u *unattendedLag) update(ctx context.Context) {
	app, err := inspect.Describe(ctx, u.admin, u.topology.App, u.topology)
	if err != nil && !errors.Is(err, inspect.ErrUnknown) {
		u.cfg.Log.Debug("cannot measure the lag of the committed offsets", "error", err)
	}
	if err != nil || len(app.Members) > 0 {
		u.gauge.Reset()
		return
	}
	for _, in := range app.Inputs {
		if u.topology.HasInput(in.Topic) {
			u.gauge.WithLabelValues(in.Topic, strconv.Itoa(int(in.Partition))).Set(float64(in.Lag))
		}
	}
}

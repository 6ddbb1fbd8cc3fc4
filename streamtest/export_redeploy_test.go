package streamtest

import (
	"io"
	"log/slog"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/stream"
)

// Redeploy restarts the app from its last commit with another version of the topology, which must use the same topics.
func Redeploy(d *Driver, top *stream.Topology, wipe bool) {
	d.t.Helper()
	plan, err := hooks.PlanOf(top, "")
	require.NoError(d.t, err)
	require.NoError(d.t, d.db.Checkpoint())
	d.top, d.plan, d.basePlan, d.bounded = top, plan, plan, false
	d.layout = newLayout(plan, &d.opts)
	d.crash(wipe)
}

// InterruptClosing advances event time, commits after a number of closing steps, and reports whether the closing is
// still under way.
func InterruptClosing(d *Driver, to time.Time, steps int) (interrupted bool) {
	d.t.Helper()
	for _, t := range d.tasks() {
		t.Advance(to.UnixMilli())
		for range steps {
			_, err := t.Step(1)
			require.NoError(d.t, err)
		}
		interrupted = interrupted || t.Firing()
	}
	for _, w := range d.workers {
		_, err := w.commit()
		require.NoError(d.t, err)
	}
	return interrupted
}

// DowngradeOffsets leaves in the committed offsets only what format 1 has.
func DowngradeOffsets(d *Driver) {
	d.t.Helper()
	for at, c := range d.broker.committed {
		m, err := checkpoint.DecodeMeta(c.metadata)
		require.NoError(d.t, err)
		c.metadata, err = checkpoint.Meta{Partition: m.Partition, Task: m.Task, Fired: m.Fired, Stores: m.Stores}.Encode()
		require.NoError(d.t, err)
		d.broker.committed[at] = c
	}
}

// CaptureLog restarts the app with its log going to w.
func CaptureLog(d *Driver, w io.Writer) {
	d.log = slog.New(slog.NewTextHandler(w, nil))
	d.Crash()
}

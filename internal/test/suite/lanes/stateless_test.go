package lanes

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// startStateless runs the pipeline without a table.
func (f *fixture) startStateless() {
	top, _ := f.build()
	built, err := top.Build(f.config)
	require.NoError(f.t, err)
	apptest.Start(f.t, built.Run)
}

func TestLanesWithoutWritableTemporaryDirectory(t *testing.T) {
	const warning = "cannot create a scratch file"
	// start returns once the even numbers are in the repartition topic, where they wait for the odd ones.
	start := func(t *testing.T, last int64, hasStateDir bool) (*fixture, *apptest.Log) {
		f, log := newFixture(t), &apptest.Log{}
		missing := filepath.Join(t.TempDir(), "missing")
		t.Setenv("TMPDIR", missing)
		t.Setenv("TMP", missing)
		if !hasStateDir {
			f.config.StateDir = ""
		}
		f.config.Logger, f.padding = log.Logger(), 1000
		hooks.Override(&f.config, hooks.Replacements{QueueBytes: 128 << 10})
		f.produce(last, alternating)
		f.stopAt.Store(1)
		f.startStateless()
		f.awaitCommitted(0, last/2)
		return f, log
	}
	t.Run("order is kept within the memory limit", kafkatest.Simulated(func(t *testing.T) {
		f, log := start(t, 20, false)
		require.Len(t, log.Lines(warning, "set a writable state directory"), 1)
		f.stopAt.Store(0)
		require.Equal(t, inOrder(20), f.awaitOutput(20))
		require.Zero(t, f.metric("records_out_of_order_total"))
	}))
	t.Run("order is given up at the memory limit", kafkatest.Simulated(func(t *testing.T) {
		f, _ := start(t, 1000, false)
		f.awaitMetric("records_in_total", 500+500-66) // the lanes have 64 KiB
		f.stopAt.Store(0)
		f.requireEachOnce(1000)
		f.awaitMetric("records_out_of_order_total", 400)
	}))
	t.Run("a state directory keeps the order", kafkatest.Simulated(func(t *testing.T) {
		f, log := start(t, 1000, true)
		f.awaitMetric("spill_file_bytes", 400_000)
		f.stopAt.Store(0)
		require.Equal(t, inOrder(1000), f.awaitOutput(1000))
		require.Empty(t, log.Lines(warning))
	}))
}

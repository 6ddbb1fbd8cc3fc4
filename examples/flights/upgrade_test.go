//go:build unix

package flights_test

import (
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/examples/flights"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
)

// Two instances of the last release are replaced one at a time, each on its state directory, while flights arrive.
func TestRollingUpgradeOnKafka(t *testing.T) {
	addrs, released, current := kafkatest.Shared(t).Addrs(), buildInstance(t, "610407de"), buildInstance(t, "")
	// Sessions have an expected result only on one partition, and four give each repartition topic writers of both versions.
	for _, partitions := range []int32{1, 4} {
		tr := trial{job: flights.Default, data: "month", partitions: partitions, partitionKey: "flight"}
		tr.setUp(t, addrs)
		tr.roll(t, released, current)
		tr.finish(t)
		requireAnswers(t, &tr)
	}
}

// buildInstance builds the job with the engine of a commit, or of the working tree if commit is empty.
func buildInstance(t *testing.T, commit string) string {
	binary, err := measure.BuildJob(t.Context(), "examples/flights/testdata/instance", filepath.Join(t.TempDir(), "build"), commit)
	require.NoError(t, err)
	return binary
}

// roll processes a part of the input in each stage of the rollout, and one during each restart.
func (tr *trial) roll(t *testing.T, from, to string) {
	records, sent := tr.records(t), 0
	parts := slices.Collect(slices.Chunk(records, len(records)/5+1))
	send := func() {
		kafkatest.Produce(t, tr.cfg.Brokers, parts[0]...)
		sent, parts = sent+len(parts[0]), parts[1:]
	}
	dirs := []string{tr.cfg.StateDir, t.TempDir()}
	instances := make([]*streamruntest.Process, len(dirs))
	start := func(i int, binary string) {
		cmd := exec.Command(binary, "-prefix", tr.job.Prefix, "-brokers", tr.cfg.Brokers[0], "-state-dir", dirs[i], "-workers", "1")
		instances[i] = streamruntest.Launch(t, cmd)
		instances[i].AwaitOutput(t, &instances[i].Err, `msg="task started"`)
	}
	process := func() {
		send()
		instances[0].AwaitCommitted(t, tr.cfg.Brokers, tr.job.Name, tr.job.Flights().Name, int64(sent))
	}
	start(0, from)
	start(1, from)
	process()
	for i := range instances {
		send()
		require.NoError(t, instances[i].Stop(t, syscall.SIGTERM))
		start(i, to)
		process()
	}
	for _, p := range instances {
		require.NoError(t, p.Stop(t, syscall.SIGUSR1)) // leaves the group, so that the final run need not wait for its session
		require.NotContains(t, p.Err.String(), "level=ERROR")
	}
}

package brokers

import (
	"io"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// A runningTotal emits the total of a key after each of its records.
type runningTotal struct{ total *state.Value[int] }

func (p runningTotal) Process(ctx *stream.Context[string], r stream.Record[string, int]) error {
	total, _ := p.total.Get()
	p.total.Set(total + r.Value)
	ctx.Emit(strconv.Itoa(total + r.Value))
	return nil
}

// The first release omits ann's 10, and counts bob's refund. Another job has written eve's row to the sink of the table. A rollback
// undoes the correction.
func TestBackfillLeavesNoOldRowInASink(t *testing.T) {
	t.Parallel()
	const in, ofTable, ofProcessor, ofProcessorAgain = "filled-in", "filled-other-out", "filled-points", "filled-points-2"
	addrs, dir := kafkatest.Shared(t).Addrs(), t.TempDir()
	for _, topic := range []string{in, "filled-other-in"} {
		kafkatest.CreateTopic(t, addrs, topic, 1, nil)
	}
	for _, topic := range []string{ofTable, ofProcessor, ofProcessorAgain} {
		kafkatest.CreateTopic(t, addrs, topic, 1, map[string]string{"cleanup.policy": "compact"})
	}
	release := func(omitted int, points string) *stream.Topology {
		top := stream.New("refilled")
		cents := top.Stream(text(in)).TryMap(strconv.Atoi).Filter(func(n int) bool { return n != omitted })
		cents.GroupByKey().Reduce("totals", func(a, b int) int { return a + b }).Updates().Map(strconv.Itoa).To(text(ofTable))
		cents.Process("points", func(op *stream.Operator) runningTotal { return runningTotal{op.Value[int]("total")} }).To(text(points))
		return top
	}
	corrected := func(points string) *stream.Topology {
		top := release(-5, points)
		top.Backfill("totals", 1)
		top.Backfill("points", 1)
		return top
	}
	deployWith := func(top *stream.Topology, o deploy.Options) (*inventory.Deployment, error) {
		built, err := top.Build(newApp(t, addrs, dir).Config)
		require.NoError(t, err)
		job := hooks.JobOf(built)
		job.Out, job.Progress, o.Dest = io.Discard, io.Discard, t.TempDir()
		return deploy.Run(t.Context(), job, o)
	}
	write(t, addrs, in, "ann=90", "ann=10", "bob=-5")
	write(t, addrs, "filled-other-in", "eve=7")
	newApp(t, addrs, dir).runUntilEnd(t, release(10, ofProcessor))
	newApp(t, addrs, "").runUntilEnd(t, copying("filled-other"))
	require.Equal(t, map[string]string{"ann": "90", "bob": "-5", "eve": "7"}, lastRows(t, addrs, ofTable))

	_, err := deployWith(corrected(ofProcessor), deploy.Options{})
	require.ErrorAs(t, err, new(*inventory.RefusedError))
	require.ErrorContains(t, err, "the compacted sink topic "+ofProcessor+" would keep the old rows")
	deployed, err := deployWith(corrected(ofProcessorAgain), deploy.Options{})
	require.NoError(t, err)
	newApp(t, addrs, dir).runUntilEnd(t, corrected(ofProcessorAgain))
	require.Equal(t, map[string]string{"ann": "100", "eve": "7"}, lastRows(t, addrs, ofTable))
	require.Equal(t, map[string]string{"ann": "100"}, lastRows(t, addrs, ofProcessorAgain))

	_, err = deployWith(release(10, ofProcessor), deploy.Options{Rollback: deployed.ID, ReplayOutputs: true})
	require.NoError(t, err)
	require.Equal(t, map[string]string{"ann": "90", "bob": "-5", "eve": "7"}, lastRows(t, addrs, ofTable))
}

// lastRows returns the last value of each key that has no tombstone.
func lastRows(t *testing.T, addrs []string, topic string) map[string]string {
	t.Helper()
	rows := map[string]string{}
	for _, record := range read(t, addrs, topic) {
		key, value, _ := strings.Cut(record, "=")
		if rows[key] = value; value == "" {
			delete(rows, key)
		}
	}
	return rows
}

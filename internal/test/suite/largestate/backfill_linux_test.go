package largestate

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

func init() {
	jobs["dots"] = func(top *stream.Topology) { declarePadded(top, "dots", ".") }
	jobs["dashes"] = func(top *stream.Topology) {
		top.Dropped("dots")
		top.Backfill("dashes", 1)
		declarePadded(top, "dashes", "-")
	}
}

func declarePadded(top *stream.Topology, store, padding string) {
	top.Stream(in).Map(func(key string) string { return key + strings.Repeat(padding, rowBytes) }).GroupByKey().
		Reduce(store, func(_, latest string) string { return latest }).Updates().To(out)
}

// One process has the side run, the savepoint of the deployed release, and the copies with which it compares the sink.
func TestBackfillThatCorrectsALargeSink(t *testing.T) {
	const rows = 12_000
	f := newStrictFixture(t, 8)
	kafkatest.CreateTopic(t, f.addrs, out.Name, 8, map[string]string{"cleanup.policy": "compact"})
	f.sendNumbers(rows)
	require.NoError(t, f.start("dots", t.TempDir(), "-once").Wait())
	child := f.startCommand("dashes", deploy.Command, deploy.Options{Dest: t.TempDir()})
	f.requireExitWithin(limitMiB, child)
	require.Contains(t, child.Tail(), fmt.Sprintf("sink topic out receives %d corrections", rows))
}

package largestate

import (
	"encoding/json"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/storage/savepoint"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/stream"
)

func declareWide(top *stream.Topology) {
	top.Stream(in).Map(func(key string) string { return key + strings.Repeat(".", rowBytes) }).ToTable("wide").Queried()
}

// The state is larger than the limit, and each partition is long enough to be sorted in memory.
func TestSavepointOfLargeState(t *testing.T) {
	const rows = 90_000
	f, dest := newFixture(t, 4), t.TempDir()
	var records []*kgo.Record
	for i := range rows {
		key := []byte(strconv.Itoa(i))
		records = append(records, &kgo.Record{Topic: in.Name, Key: key, Value: key})
	}
	require.NoError(t, kafkatest.NewClient(t, f.addrs).ProduceSync(t.Context(), records...).FirstErr())
	f.requireExitWithinLimit(f.start("wide", t.TempDir(), "-once"))

	args, err := json.Marshal(take.Request{Action: take.ActionTake, Location: dest})
	require.NoError(t, err)
	request, err := json.Marshal(command.Request{Name: take.Command, Args: args})
	require.NoError(t, err)
	cmd := f.command("wide", t.TempDir())
	cmd.Env = append(cmd.Env, command.Variable+"="+string(request))
	f.requireExitWithinLimit(proc.StartInTest(t, cmd))

	locations, err := filepath.Glob(filepath.Join(dest, "*"))
	require.NoError(t, err)
	require.Len(t, locations, 1)
	saved, err := savepoint.Open(t.Context(), locations[0])
	require.NoError(t, err)
	count, _ := saved.Manifest.Size()
	require.EqualValues(t, rows, count)
}

func (f *fixture) requireExitWithinLimit(child *proc.Child) {
	peak, err := child.WaitWithin(limitMiB, timeout)
	require.NoError(f, err)
	require.NoError(f, child.Wait())
	f.Logf("peak RSS: %d of %d MiB", peak, limitMiB)
}

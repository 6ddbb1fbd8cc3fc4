package largestate

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// A pairKeeper stores a large element for each pair, and emits their number at the last one.
type pairKeeper struct{ list *state.List[string] }

func (k *pairKeeper) Process(ctx *stream.Context[string], r stream.Record[string, string]) error {
	if k.list.Append(strings.Repeat(".", rowBytes)); r.Value == "last" {
		length := 0
		for range k.list.All() {
			length++
		}
		ctx.Emit(strconv.Itoa(length))
	}
	return nil
}

func declareFanOut(top *stream.Topology) {
	inOrder := stream.Watermarks(watermark.Bounded(0))
	partners, probes := top.Stream(in, inOrder), top.Stream(commands, inOrder)
	partners.Join("pairs", probes, join.Within(time.Hour), func(partner, _ string) string { return partner }).
		Process("keep", func(op *stream.Operator) *pairKeeper { return &pairKeeper{op.List[string]("list")} }).To(out)
}

// newFanOut leaves one record to process, whose results store the given MiB.
func newFanOut(t *testing.T, miB int) (_ *fixture, partners string) {
	f, count := newFixture(t, 1), miB<<20/rowBytes
	kafkatest.CreateTopic(t, f.addrs, commands.Name, 1, nil)
	f.send(in.Name, "k", append(slices.Repeat([]string{"partner"}, count-1), "last")...)
	probe := &kgo.Record{Topic: commands.Name, Key: []byte("k"), Value: []byte("probe"), Timestamp: time.Now().Add(time.Second)}
	kafkatest.Produce(t, f.addrs, probe)
	return f, strconv.Itoa(count)
}

func TestRecordThatChangesMuchStateFits(t *testing.T) {
	f, partners := newFanOut(t, limitMiB/2)
	job := f.start("fan-out", t.TempDir())
	f.requireOutput(job, partners)
	f.requireWithinLimit(job)
}

func TestRecordThatChangesTooMuchStateIsRefused(t *testing.T) {
	f, partners := newFanOut(t, limitMiB)
	job := f.start("fan-out", t.TempDir())
	_, err := job.WaitWithin(limitMiB, timeout)
	require.NoError(t, err)
	require.Error(t, job.Wait())
	require.Contains(t, job.Tail(), "operator pairs: commands, partition 0, offset 0")
	require.Contains(t, job.Tail(), "raise memory-limit")

	f.requireOutput(f.start("fan-out", t.TempDir(), "-memory-limit", "512MiB"), partners)
}

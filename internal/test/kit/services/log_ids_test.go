package services

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

const sinkLog = "app-out-changelog"

// deduplicating is an at-least-once target that drops repeated message IDs, as NATS does.
type deduplicating struct {
	t     *testing.T
	addrs []string

	mu     sync.Mutex
	values map[string]string // by message ID
	logID  string            // of the last claim
	sent   int
}

func newDeduplicating(t *testing.T) *deduplicating {
	return &deduplicating{t: t, addrs: kafkatest.Fake(t, kfake.SeedTopics(1, "in")).ListenAddrs(), values: map[string]string{}}
}

func (d *deduplicating) Check(context.Context) error { return nil }

func (d *deduplicating) Claim(_ context.Context, log stream.Log) (stream.Claim, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.logID = log.ID
	return stream.Claim{Log: log, Position: stream.PositionInKafka}, nil
}

func (d *deduplicating) Apply(ctx context.Context, claim stream.Claim, records []stream.Record[string, string], _ int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, r := range records {
		if id := claim.Log.MessageID(stream.LogOffsets(ctx)[i]); d.values[id] == "" {
			d.values[id] = r.Value
		}
	}
	return nil
}

func (d *deduplicating) topology() *stream.Topology {
	top := stream.New("app")
	top.Stream(stream.NewTopic("in", serde.String, serde.String)).Into("out", d)
	return top
}

// deliver runs the job with one more record, which must arrive. It returns the ID of the log.
func (d *deduplicating) deliver(p Profile) string {
	d.t.Helper()
	d.sent++
	kafkatest.Produce(d.t, d.addrs, &kgo.Record{Topic: "in", Value: fmt.Append(nil, d.sent)})
	require.NoError(d.t, runBounded(d.t, d.topology(), d.addrs, NewProxy(d.t, p, d.addrs[0]).Dialer()))
	require.Len(d.t, d.values, d.sent)
	return d.logID
}

func (d *deduplicating) deleteTopics(topics ...string) {
	deleted, err := kadm.NewClient(kafkatest.NewClient(d.t, d.addrs)).DeleteTopics(d.t.Context(), topics...)
	require.NoError(d.t, err)
	require.NoError(d.t, deleted.Error())
}

func TestMessageIDsDoNotRepeatOnBrokersWithoutTopicIDs(t *testing.T) {
	d := newDeduplicating(t)
	first := d.deliver(EventHubs)
	require.Equal(t, first, d.deliver(EventHubs), "a restart keeps the ID")

	d.deleteTopics(sinkLog)
	recreated := d.deliver(EventHubs)
	d.deleteTopics(sinkLog, inventory.TopicOf("app")) // as a reset does
	reset := d.deliver(EventHubs)
	d.deleteTopics(sinkLog, inventory.TopicOf("app"))
	kafkatest.CreateTopic(t, d.addrs, sinkLog, 1, map[string]string{"retention.ms": "-1"})
	byAdministrator := d.deliver(EventHubs)
	require.Len(t, map[string]bool{first: true, recreated: true, reset: true, byAdministrator: true}, 4)

	require.Equal(t, byAdministrator, d.deliver(Profile{Name: "upgraded"}), "the log keeps its ID when the brokers gain topic IDs")
	d.deleteTopics(sinkLog)
	require.NotEqual(t, byAdministrator, d.deliver(Profile{Name: "upgraded"}))
}

// The fixture is the data of a broker without topic IDs, on which release 5542c78c has delivered the record "old".
func TestLogOfAnEarlierReleaseKeepsItsPositions(t *testing.T) {
	dir := t.TempDir()
	output, err := exec.Command("tar", "-xzf", "testdata/5542c78c-sink.tar.gz", "-C", dir).CombinedOutput()
	require.NoError(t, err, string(output))
	broker := kafkatest.Fake(t, kfake.DataDir(filepath.Join(dir, "broker")), kfake.MaxVersions(kversion.V2_7_0()))
	d := &deduplicating{t: t, addrs: broker.ListenAddrs(), values: map[string]string{"9e9a92eac8666964b137ca84-0-0": "old"}, sent: 1}
	require.Equal(t, kadm.TopicID{}.String(), d.deliver(EventHubs))

	d.deleteTopics(sinkLog)
	require.NotEqual(t, kadm.TopicID{}.String(), d.deliver(EventHubs))
}

func TestRestoreGivesALogAnotherID(t *testing.T) {
	d := newDeduplicating(t)
	before := d.deliver(EventHubs)
	app, err := d.topology().Build(stream.Config{Brokers: d.addrs, Client: []kgo.Opt{NewProxy(t, EventHubs, d.addrs[0]).Dialer()},
		StateDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	job := hooks.JobOf(app)
	job.Out, job.Progress, d.logID = io.Discard, io.Discard, ""
	saved, err := take.Take(t.Context(), job, take.Options{Dest: t.TempDir()})
	require.NoError(t, err)
	require.NoError(t, restore.Run(t.Context(), job, restore.Options{Savepoint: saved.Location, Execute: true}))
	require.Equal(t, before, d.logID, "saved records keep their IDs")
	require.NotEqual(t, before, d.deliver(EventHubs))
}

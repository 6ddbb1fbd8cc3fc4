package deadletters

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/examples/clickstream"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/stream"
)

// TestMain makes the test binary act as the clickstream job when it is run with a describe request, and with billingFlag as a service.
func TestMain(m *testing.M) {
	if slices.Contains(os.Args, billingFlag) {
		stream.HandleCommands(func(*stream.Config) (*stream.Topology, error) { return billing(), nil })
	}
	if os.Getenv(describe.Request) != "" {
		stream.Main(clickstream.Topology)
		return
	}
	streamruntest.Main(m)
}

// TestDLQTranscript runs the dlq commands on dead letters from the clickstream job.
func TestDLQTranscript(t *testing.T) {
	addrs := kafkatest.Start(t).Addrs()
	for _, name := range []string{"clicks", "page-views", "visits", "clicks-late", clickstream.Dead} {
		kafkatest.CreateTopic(t, addrs, name, 1, map[string]string{"retention.ms": "-1"})
	}
	at := time.Date(2026, 3, 2, 9, 0, 0, 0, time.UTC)
	click := func(key, value string, headers ...kgo.RecordHeader) *kgo.Record {
		return &kgo.Record{Topic: "clicks", Key: []byte(key), Value: []byte(value), Headers: headers, Timestamp: at}
	}
	kafkatest.Produce(t, addrs,
		click("ann", `{"visitor":`),
		click("bob", `{"id":"2","visitor":"bob","at":"2026-03-02T09:00:00Z"}`),
		click("eve", `{"id":"3","visitor":"eve","page"`, kgo.RecordHeader{Key: dlq.CorrelationHeader, Value: []byte("order-17")}))
	app, err := clickstream.Topology().Build(stream.Config{Brokers: addrs, StateDir: t.TempDir(), Workers: 1})
	require.NoError(t, err)
	require.NoError(t, app.RunUntilEnd(t.Context()))
	job, err := streamruntest.Words()
	require.NoError(t, err)
	streamruntest.Transcript(t, "transcript.txt", map[string]string{"BROKERS": strings.Join(addrs, ",")}, job)
	t.Run("other readers", func(t *testing.T) { testOtherReaders(t, addrs) }) // shares the broker
}

// Neither a dry run nor an unconfirmed purge may fence a concurrent redrive.
func TestDLQDryRunDoesNotFenceRedrive(t *testing.T) {
	addrs := kafkatest.Fake(t).ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "in", 1, nil)
	kafkatest.CreateTopic(t, addrs, "dead", 1, nil)
	kafkatest.Produce(t, addrs, &kgo.Record{Topic: "dead", Value: []byte("v"), Headers: []kgo.RecordHeader{
		{Key: flow.HeaderTopic, Value: []byte("in")}, {Key: flow.HeaderPartition, Value: []byte("0")},
	}})
	a, err := dlq.Begin(t.Context(), kafkatest.NewClient(t, addrs, kgo.RecordPartitioner(kgo.ManualPartitioner())), "dead", dlq.Redriven)
	require.NoError(t, err)
	defer a.End()
	l, err := a.Find(t.Context(), dlq.ID{})
	require.NoError(t, err)
	r, err := a.Redrive(l)
	require.NoError(t, err)
	require.NoError(t, a.Close(t.Context(), l, r))
	var out strings.Builder
	dlqCommand := func(args ...string) error {
		cmd := Command()
		cmd.SetArgs(append(args, "--brokers", strings.Join(addrs, ",")))
		cmd.SetOut(&out)
		return cmd.ExecuteContext(t.Context())
	}
	require.NoError(t, dlqCommand("redrive", "dead", "--all", "--dry-run"))
	require.Equal(t, "would redrive 1 to topic in\n", out.String())
	require.ErrorContains(t, dlqCommand("purge", "dead", "--all"), "this action cannot be undone")
	require.NoError(t, a.Commit(t.Context()))
}

func TestRedriveThatMayRepeatNeedsAFlag(t *testing.T) {
	addrs := kafkatest.Fake(t).ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "in", 1, map[string]string{"max.message.bytes": "2000", "retention.ms": "-1"})
	kafkatest.CreateTopic(t, addrs, "dead", 1, nil)
	var offsets kadm.Offsets
	offsets.AddOffset("in", 0, 0, -1)
	require.NoError(t, kadm.NewClient(kafkatest.NewClient(t, addrs)).CommitAllOffsets(t.Context(), "app", offsets))
	large := flow.Failure{Digest: flow.Digest("", "v"), Input: &flow.SavedInput{Headers: []kgo.RecordHeader{{Value: make([]byte, 2000)}}}}
	for _, route := range []string{`{"format":2}`, `{"doubt":"sums would apply the record again"}`, "", large.Encode()} {
		l := dlq.Letter{App: "app", Operator: "try-map-3", Origin: &dlq.Origin{Topic: "in", Time: time.Now()}, Route: route}
		kafkatest.Produce(t, addrs, l.Edit("dead", nil, []byte("v"), time.Now()))
	}
	run := func(args ...string) (string, error) {
		var out strings.Builder
		cmd := Command()
		cmd.SetArgs(append(args, "--brokers", strings.Join(addrs, ",")))
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		err := cmd.ExecuteContext(t.Context())
		return out.String(), err
	}
	out, err := run("redrive", "dead", "--all")
	require.ErrorContains(t, err, "2 dead letters were skipped: pass --allow-repeats")
	for _, text := range []string{"0:1 may take effect twice: sums would", "it has no route", "leaves out the", "1 dead letter was"} {
		require.Contains(t, out, text)
	}
	out, err = run("show", "dead", "0:1")
	require.NoError(t, err)
	require.Contains(t, out, "may take effect twice: sums would")

	out, err = run("redrive", "dead", "--all", "--allow-repeats")
	require.NoError(t, err)
	require.Regexp(t, "^(warning: a redriven record may take effect twice: .*\n){3}3 dead letters were redriven\n$", out)
	for i, r := range kafkatest.ReadAll(t, addrs, "in", kgo.ReadCommitted())[0] {
		require.Equal(t, i > 0, strings.Contains(dlq.Parse(r).Route, `"forced":true`))
	}
}

package largeinputs

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

const (
	limitMiB    = 230 // that of a container of 256 MiB
	partitions  = 4
	jobVariable = "LARGE_INPUTS_JOB"
)

func TestMain(m *testing.M) {
	job := os.Getenv(jobVariable)
	if job == "" {
		tier.IntegrationPackage()
		os.Exit(m.Run())
	}
	stream.Main(func() *stream.Topology {
		top := stream.New("batches")
		text := func(name string) stream.Topic[string, string] {
			return stream.NewTopic(name, serde.String, serde.String)
		}
		self, length := func(s string) string { return s }, func(s string) string { return strconv.Itoa(len(s)) }
		switch job {
		case "stream": // only some records have output, which keeps the test's broker small
			hasShortKey := func(r stream.Record[string, string]) bool { return len(r.Key) <= 2 }
			top.Stream(text("large")).FilterRecord(hasShortKey).Map(length).To(text("out"))
		case "numbers":
			numbers := stream.NewTopic("large", serde.String, serde.Int64)
			top.Stream(numbers, stream.OnError(stream.DeadLetter("dead"))).Map(func(int64) string { return "" }).To(text("out"))
		case "repaired":
			top.Stream(text("large"), stream.OnError(stream.DeadLetter("dead"))).Map(length).To(text("out"))
		case "join":
			rows := top.Stream(text("rows")).Map(length).ToTable("lengths")
			top.Stream(text("large")).JoinTable(rows, func(_, row string) string { return row }).To(text("out"))
		case "calls":
			declareCalls(top.Stream(text("large"))).To(text("out"))
		case "global":
			rowLength := func(_, row string) string { return length(row) }
			top.Stream(text("keys")).JoinGlobal(top.GlobalTable(text("large")), self, rowLength).To(text("out"))
		}
		return top
	})
}

type fixture struct {
	*testing.T
	addrs  []string
	client *kgo.Client
}

func newFixture(t *testing.T) fixture {
	addrs := kafkatest.Fake(t, kfake.NumBrokers(3)).ListenAddrs()
	for _, topic := range []string{"large", "rows", "keys", "out", "dead"} {
		kafkatest.CreateTopic(t, addrs, topic, partitions, nil)
	}
	kafkatest.Produce(t, addrs, &kgo.Record{Topic: "keys", Key: []byte("k"), Value: []byte("7")})
	return fixture{t, addrs, kafkatest.NewClient(t, addrs)}
}

// run runs a job with four workers to the end of its input.
func (f fixture) run(job string, limitMiB int64) *proc.Child {
	self, err := os.Executable()
	require.NoError(f, err)
	cmd := exec.Command(self, "-brokers", f.addrs[0], "-state-dir", f.TempDir(), "-workers", "4", "-once", "-log-level", "warn",
		"-memory-limit", fmt.Sprint(limitMiB, "MiB"))
	cmd.Env = append(os.Environ(), jobVariable+"="+job, "GOGC=", "GOMEMLIMIT=")
	child := proc.StartInTest(f.T, cmd)
	peak, err := child.WaitWithin(limitMiB, 2*time.Minute)
	require.NoError(f, err)
	f.Logf("peak RSS: %d of %d MiB; CPU time: %v", peak, limitMiB, cmd.ProcessState.UserTime())
	return child
}

// requireOutput checks that the job has written the length of a value a number of times.
func (f fixture) requireOutput(count int, value []byte) {
	got := map[string]int{}
	for _, records := range kafkatest.ReadAll(f.T, f.addrs, "out", kgo.ReadCommitted()) {
		for _, r := range records {
			got[string(r.Value)]++
		}
	}
	require.Equal(f, map[string]int{strconv.Itoa(len(value)): count}, got)
}

func TestBatchBeyondTheLimitIsRefused(t *testing.T) {
	f, value := newFixture(t), bytes.Repeat([]byte("a"), 500_000)
	kafkatest.ProduceBatch(t, f.client, "large", 2, kafkatest.ZstdBatch(t, 300, value))
	for _, job := range []string{"stream", "global"} {
		child := f.run(job, limitMiB)
		require.Error(t, child.Wait())
		require.Regexp(t, `topic large, partition 2: .*batch at offsets 0 to 299 needs more than 57 MiB.*raise memory-limit`, child.Tail())
	}
	require.NoError(t, f.run("stream", 600).Wait())
	f.requireOutput(100, value)
}

func TestBatchesJustBelowTheLimitAreRead(t *testing.T) {
	value := bytes.Repeat([]byte("a"), 500_000)
	batch := kafkatest.ZstdBatch(t, 120, value)
	for job, results := range map[string]int{"stream": partitions * 100, "global": 1} {
		t.Run(job, func(t *testing.T) {
			f := newFixture(t)
			for p := range int32(partitions) {
				kafkatest.ProduceBatch(t, f.client, "large", p, batch)
			}
			require.NoError(t, f.run(job, limitMiB).Wait())
			f.requireOutput(results, value)
		})
	}
}

func TestWorkersTakeTurnsOnLargeBatches(t *testing.T) {
	const batches = 5 * partitions
	f, line := newFixture(t), bytes.Repeat([]byte("GET /index "), 26)
	batch := kafkatest.ZstdBatch(t, 70_000, line)
	for i := range int32(batches) {
		kafkatest.ProduceBatch(t, f.client, "large", i%partitions, batch)
	}
	require.NoError(t, f.run("stream", limitMiB).Wait())
	f.requireOutput(batches*100, line)
}

func TestRecordWhoseDeadLetterDoesNotFitIsRedrivenFromItsSource(t *testing.T) {
	f, value := newFixture(t), make([]byte, 1_048_400)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	producer := kafkatest.NewClient(t, f.addrs, kgo.ProducerBatchMaxBytes(2<<20))
	require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "large", Key: []byte("k"), Value: value}).FirstErr())
	require.NoError(t, f.run("numbers", limitMiB).Wait())

	redrive := func() (skipped string) {
		_, err := dlq.RedriveAll(t.Context(), f.client, "dead", dlq.RedriveOptions{Skip: func(e *dlq.RedriveError) { skipped += e.Error() }})
		require.NoError(t, err)
		return skipped
	}
	require.Contains(t, redrive(), "topic large accepts at most 1048588 (max.message.bytes); raise that limit")
	kafkatest.SetTopicConfigs(t, f.addrs, "large", map[string]string{"max.message.bytes": "1100000"})
	require.Empty(t, redrive())
	require.NoError(t, f.run("repaired", limitMiB).Wait())
	f.requireOutput(1, value)
}

// Each task waits for one input while it has a batch of the other, and the budget has room for only one of them.
func TestJoinOfTwoInputsWithLargeBatches(t *testing.T) {
	f, value := newFixture(t), bytes.Repeat([]byte("a"), 500_000)
	for p := range partitions {
		batch := kafkatest.ZstdBatchFrom(t, 80*p, 80, value) // a key must be in one partition
		for _, topic := range []string{"rows", "rows", "large", "large"} {
			kafkatest.ProduceBatch(t, f.client, topic, int32(p), batch)
		}
	}
	require.NoError(t, f.run("join", limitMiB).Wait())
	f.requireOutput(2*partitions*80, value)
}

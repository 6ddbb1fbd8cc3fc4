package largestate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

func init() {
	jobs["commits"] = declareCommits
	jobs["database-down"] = wideRowsInto(&countingDatabase{isDown: true})
	// The hang gives a reader without a limit the time to show it. A correct one passes with any timing.
	jobs["database-slow"] = wideRowsInto(&countingDatabase{name: "table", hang: 4 * time.Second})
	jobs["database-batches"] = wideRowsInto(&countingDatabase{name: "table", hang: 4 * time.Second}, stream.Batches(100_000, time.Hour))
}

// A countingDatabase prints the number of rows after each write.
type countingDatabase struct {
	name         string
	wholeCommits bool
	isDown       bool
	hang         time.Duration // of the first write, for which all others wait

	mu   sync.Mutex
	rows int
}

func (db *countingDatabase) Traits() tablehooks.Traits {
	return tablehooks.Traits{WholeCommits: db.wholeCommits}
}
func (db *countingDatabase) Check(context.Context) error { return nil }

func (db *countingDatabase) Claim(_ context.Context, log stream.Log) (stream.Claim, error) {
	if db.isDown {
		return stream.Claim{}, errors.New("the database is down")
	}
	return stream.Claim{Log: log, Position: -1}, nil
}

// Apply copies the rows twice, as the sink of a SQL view does to convert and to send them.
func (db *countingDatabase) Apply(ctx context.Context, _ stream.Claim, records []stream.Record[string, string], _ int64) error {
	var texts []string
	for _, r := range records {
		texts = append(texts, strings.Clone(r.Value))
	}
	message := strings.Join(texts, ",")
	db.mu.Lock()
	defer db.mu.Unlock()
	if err := sleep.For(ctx, db.hang); err != nil {
		return err
	}
	db.hang = 0
	db.rows += len(texts)
	fmt.Printf("%s has %d rows after a write of %d bytes\n", db.name, db.rows, len(message))
	return nil
}

const viewCount = 4

// declareCommits turns each record into as many rows as it has bytes, which are all in one commit.
func declareCommits(top *stream.Topology) {
	rows := top.Stream(in).Process("expand", func(*stream.Operator) expander { return expander{} })
	for i := range viewCount {
		name := fmt.Sprint("view", i)
		rows.Into(name, &countingDatabase{name: name, wholeCommits: true})
	}
}

type expander struct{}

func (expander) Process(ctx *stream.Context[string], r stream.Record[string, string]) error {
	row := strings.Repeat(".", rowBytes)
	for range len(r.Value) {
		ctx.Emit(row)
	}
	return nil
}

// The sinks take turns, so each may hold a sixteenth of the memory limit, in which a row also counts with its bookkeeping.
func TestLargeCommitsOfSeveralDatabaseSinks(t *testing.T) {
	const fitting, large = limitMiB << 20 / 16 / (rowBytes + 300), 15_000
	f := newFixture(t, 1)
	run := func(rows int) string {
		f.send(in.Name, "k", strings.Repeat(".", rows))
		job := f.start("commits", t.TempDir(), "-once")
		f.requireExitWithin(limitMiB, job)
		return job.Tail()
	}
	output := run(fitting)
	require.Equal(t, viewCount, strings.Count(output, " has "), output)
	require.Equal(t, viewCount, strings.Count(output, fmt.Sprintf(" has %d rows", fitting)), output)
	require.NotContains(t, output, "too large")

	f = newFixture(t, 1)
	output = run(large)
	require.Equal(t, viewCount, strings.Count(output, fmt.Sprintf(" has %d rows", large)), output)
	require.Equal(t, viewCount, strings.Count(output, "too large for one database transaction"), output)
}

// wideRowsInto declares a job whose rows fill a Kafka batch each.
func wideRowsInto(db *countingDatabase, opts ...stream.IntoOption) func(*stream.Topology) {
	return func(top *stream.Topology) {
		records := top.Stream(in)
		records.Map(func(string) string { return strings.Repeat(".", 900_000) }).Into("table", db, opts...)
		records.To(out)
	}
}

func TestBacklogOfADatabaseSinkWithManyPartitions(t *testing.T) {
	for _, name := range []string{"database-slow", "database-batches"} {
		t.Run(name, func(t *testing.T) { writeBacklog(t, name) })
	}
}

func writeBacklog(t *testing.T, jobName string) {
	const partitions, rows = 100, 200
	f, stateDir := newStrictFixture(t, partitions), t.TempDir()
	kafkatest.CreateTopic(t, f.addrs, out.Name, 1, nil)
	var records []*kgo.Record
	for i := range int32(rows) {
		records = append(records, &kgo.Record{Topic: in.Name, Partition: i % partitions, Key: []byte("k"), Value: []byte("v")})
	}
	producer := kafkatest.NewClient(t, f.addrs, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(t, producer.ProduceSync(t.Context(), records...).FirstErr())
	job := f.start("database-down", stateDir)
	f.requireOutput(job, slices.Repeat([]string{"v"}, rows)...)
	job.Kill()

	job = f.start(jobName, stateDir, append(smallLimit, "-once")...)
	f.requireExitWithin(smallLimitMiB, job)
	require.Contains(t, job.Tail(), fmt.Sprintf("table has %d rows", rows))
}

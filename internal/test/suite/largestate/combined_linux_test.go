package largestate

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sys/port"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

var (
	logs     = stream.NewTopic("logs", serde.String, serde.String)
	commands = stream.NewTopic("commands", serde.String, serde.String)
	numbers  = stream.NewTopic("numbers", serde.String, serde.Int64)
	totals   = stream.NewTopic("totals", serde.String, serde.String)
)

const (
	logPartitions    = 4
	sampleEvery      = 10  // lines
	queriesPerClient = 256 // the default of queries-client-limit
)

// declareCombined adds a join, calls and windows to the other jobs. Each sampled line has a key of its own, which keeps a kilobyte in the
// join and a row in a window, and is then counted in one of ten totals.
func declareCombined(top *stream.Topology) {
	declareTables(top)
	top.Stream(commands).Process("collect", newCollector).To(out)
	top.Stream(numbers, stream.OnError(stream.DeadLetter("dead"))).Map(func(int64) string { return "" }).To(out)

	sampled := top.Stream(logs, stream.Watermarks(watermark.Bounded(time.Minute))).
		FilterRecord(func(r stream.Record[string, string]) bool { return r.Origin.Offset%sampleEvery == 0 }).
		MapRecord(func(r stream.Record[string, string]) string {
			return fmt.Sprint(r.Origin.Partition, "-", r.Origin.Offset)
		}).
		SelectKey(func(id string) string { return id }).Repartition("by-line")
	padded := sampled.Map(func(id string) string { return id + strings.Repeat(".", 1000) })
	pairs := padded.Join("pairs", sampled, join.Within(time.Hour), func(_, id string) string { return id }).
		MapAsync(16, func(_ context.Context, id string) (string, error) { return id, nil })
	daily := window.Tumbling(24 * time.Hour)
	pairs.GroupByKey().Windowed(daily).Count("per-line").Queried()
	pairs.GroupBy("by-digit", func(id string) string { return id[len(id)-2:] }).Windowed(daily).Count("per-digit").Updates().
		MapRecord(func(r stream.Record[string, int64]) string { return fmt.Sprint(r.Window.Start().Unix(), " ", r.Value) }).To(totals)
}

// sendLogs sends batches of 20 MB, and batches just below the limit for one batch. It returns the number of sampled lines.
func (f *fixture) sendLogs(rounds int) (sampled int) {
	const lines, longLines = 70_000, 120
	client := kafkatest.NewClient(f, f.addrs)
	batches := [][]byte{
		kafkatest.ZstdBatch(f, lines, bytes.Repeat([]byte("GET /index "), 26)),
		kafkatest.ZstdBatch(f, longLines, bytes.Repeat([]byte("a"), 500_000)),
	}
	for _, batch := range slices.Repeat(batches, rounds) {
		for p := range int32(logPartitions) {
			kafkatest.ProduceBatch(f, client, logs.Name, p, batch)
		}
	}
	return rounds * logPartitions * (lines + longLines) / sampleEvery
}

// sendUndecodable sends records that fit their topic, but not in a dead letter.
func (f *fixture) sendUndecodable(count int) {
	value := make([]byte, 1_048_400)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	producer := kafkatest.NewClient(f, f.addrs, kgo.ProducerBatchMaxBytes(2<<20))
	for range count {
		require.NoError(f, producer.ProduceSync(f.Context(), &kgo.Record{Topic: numbers.Name, Key: []byte("k"), Value: value}).FirstErr())
	}
}

// total returns the sum of the latest counts.
func (f *fixture) total() (sum int) {
	latest := map[string]int{}
	for _, r := range kafkatest.ReadAll(f, f.addrs, totals.Name, kgo.ReadCommitted())[0] {
		start, count, _ := strings.Cut(string(r.Value), " ")
		latest[string(r.Key)+start], _ = strconv.Atoi(count) // a wrong count shows in the sum
	}
	for _, count := range latest {
		sum += count
	}
	return sum
}

func TestAllLargeInputsAtOnce(t *testing.T) {
	sizes := []int{1}
	if tier.Thorough() {
		sizes = append(sizes, 10)
	}
	for _, size := range sizes {
		t.Run(fmt.Sprint("size ", size), func(t *testing.T) { newFixture(t, 1).runCombined(size) })
	}
}

func (f *fixture) runCombined(size int) {
	elements, clients, limit := 500_000*size, min(60*size, queriesPerClient), time.Duration(size)*timeout
	for topic, partitions := range map[string]int32{logs.Name: logPartitions, commands.Name: 1, numbers.Name: 1, totals.Name: 1, "dead": 1} {
		kafkatest.CreateTopic(f, f.addrs, topic, partitions, nil)
	}
	f.sendRows()
	f.send(commands.Name, "k", append(slices.Repeat([]string{"append"}, elements/appendsPerRecord), "clear")...)
	f.sendUndecodable(size)
	sampled := f.sendLogs(size)

	address, err := port.ReserveAddress()
	require.NoError(f, err)
	job := f.start("combined", f.TempDir(), "-workers", "4", "-queries", address)
	url := "http://" + address + "/stores/texts/rows?stale=0s"
	job.Eventually(f, limit, func() error { return listAll(url) })
	job.Eventually(f, limit, func() error {
		f.readAtOnce(url, clients)
		total, lists := f.total(), len(kafkatest.ReadAll(f, f.addrs, out.Name, kgo.ReadCommitted())[0])
		letters := len(kafkatest.ReadAll(f, f.addrs, "dead", kgo.ReadCommitted())[0])
		if total != sampled || lists != 1 || letters != size {
			return fmt.Errorf("the job has counted %d of %d lines, cleared %d lists, and written %d dead letters", total, sampled, lists, letters)
		}
		return nil
	})
	f.requireOutput(job, strconv.Itoa(elements))
	f.requireWithinLimit(job)
}

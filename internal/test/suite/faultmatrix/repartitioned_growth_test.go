package faultmatrix

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/faultnet"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// growthScenarios add partitions to the source of a windowed count behind a GroupBy. An instance that exits fails the run.
var growthScenarios = map[string]func(*growth){
	"one-instance":     func(g *growth) { g.growTwice("first") },
	"three-instances":  func(g *growth) { g.growTwice("first", "second", "third") },
	"while-stopped":    (*growth).whileStopped,
	"crash":            (*growth).crashDuringChange,
	"crash-in-txn":     (*growth).crashInTransaction,
	"instance-joins":   (*growth).joinBeforeGroupNotices,
	"instance-cut-off": (*growth).whileInstanceIsCutOff,
	"open-transaction": (*growth).withOpenTransaction,
	"idle-partition":   (*growth).withIdlePartition,
}

func TestRepartitionedJobSurvivesGrowthEmbedded(t *testing.T) {
	for name, scenario := range growthScenarios {
		t.Run(name, func(t *testing.T) {
			simulate(t, v2, func(brokers cluster) error { return runRepartitionedGrowth(brokers, scenario) })
		})
	}
}

func TestRepartitionedJobSurvivesGrowthKafka(t *testing.T) {
	brokers := cluster{addrs: kafkatest.StartCluster(t, 3).Addrs(), setup: v2}
	if err := runRepartitionedGrowth(brokers, growthScenarios["three-instances"]); err != nil {
		t.Errorf("\nwrong: %v", err)
	}
}

// A growth is a run of one of the growthScenarios.
type growth struct {
	*run
	strategy watermark.Strategy
	running  []*instance
	window   time.Time      // start of the next window to fill
	want     map[string]int // counts by word and window
}

func runRepartitionedGrowth(brokers cluster, scenario func(*growth)) error {
	g := &growth{
		run:      &run{cluster: brokers, name: "words-" + uuid.NewString()[:8], partitions: 2, restarts: true},
		strategy: watermark.Bounded(0), window: time.Now().Add(-time.Hour).Truncate(time.Second), want: map[string]int{},
	}
	g.key, g.fault, g.job = -1, &faultnet.Fault{}, g.countWords
	return g.execute(func() {
		scenario(g)
		g.verifyWindows()
	})
}

func (g *growth) countWords() *stream.Topology {
	top := stream.New(g.name)
	top.Stream(stream.NewTopic(g.topic("in"), serde.String, serde.String), stream.Watermarks(g.strategy)).
		GroupBy("shuffle", stream.Identity).Windowed(window.Tumbling(time.Second)).Count("counts").Final().
		Map(func(n int64) string { return strconv.FormatInt(n, 10) }).
		SelectKeyRecord(func(r stream.Record[string, string]) string { return windowKey(r.Key, r.Window.Start()) }).
		To(stream.NewTopic(g.topic("out"), serde.String, serde.String))
	return top
}

func windowKey(word string, start time.Time) string { return fmt.Sprint(word, "@", start.Unix()) }

func (g *growth) growTwice(instances ...string) {
	g.begin(instances...)
	for _, partitions := range []int32{5, 8} {
		g.growTo(partitions)
		g.fillWindows()
		g.drain()
	}
}

func (g *growth) whileStopped() {
	g.begin("first", "second")
	g.stopAll()
	g.growTo(5)
	g.fillWindows()
	g.launch("first", "second")
}

// In crashDuringChange, an instance dies between noticing the growth and joining the group again.
func (g *growth) crashDuringChange() {
	g.begin("first", "second")
	victim := g.running[1]
	victim.mayExit.Store(true)
	victim.killAtLeave.Store(true)
	g.growTo(5)
	g.fillWindows()
	g.await("the crash", func() bool { return victim.crashDisk.Load() != nil })
	g.running, g.disks[victim.name] = g.running[:1], victim.crashDisk.Load()
	g.launch(victim.name)
}

// In crashInTransaction, the source grows while a dead instance is still a member, and its transaction is open.
func (g *growth) crashInTransaction() {
	g.begin("first", "second")
	victim := g.running[1]
	victim.mayExit.Store(true)
	victim.killInTxn.Store(true)
	g.fillWindows()
	g.await("the crash", func() bool { return victim.crashDisk.Load() != nil })
	g.running = g.running[:1]
	g.growTo(5)
	g.fillWindows()
}

// Without input there are no commits, so the first instance takes seconds to notice what the second finds at startup.
func (g *growth) joinBeforeGroupNotices() {
	g.begin("first")
	g.growTo(5)
	g.launch("second")
	g.fillWindows()
}

// In whileInstanceIsCutOff, an instance returns with the old tasks to a group that has moved on.
func (g *growth) whileInstanceIsCutOff() {
	var offline atomic.Bool
	dial := g.dial
	g.dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		return unreliableConn{conn, &offline}, err
	}
	g.launch("first")
	g.dial = dial
	g.begin("second")
	offline.Store(true)
	g.growTo(5)
	g.fillWindows()
	g.drain()
	offline.Store(false)
	g.stop(g.running[1])
	g.running = g.running[:1]
	g.fillWindows()
}

type unreliableConn struct {
	net.Conn
	offline *atomic.Bool
}

func (c unreliableConn) Write(b []byte) (int, error) {
	if c.offline.Load() {
		<-time.After(100 * time.Millisecond) // lets simulated time pass if the client retries at once
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

// In withOpenTransaction, the first records of a new partition stay uncommitted while all other partitions pass their window.
func (g *growth) withOpenTransaction() {
	g.begin("first", "second")
	g.growTo(3)
	producer, err := g.newClient(kgo.TransactionalID(g.topic("producer")), kgo.TransactionTimeout(stepTimeout))
	g.must(err)
	defer producer.Close()
	for _, outcome := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		g.must(producer.BeginTransaction())
		g.must(producer.ProduceSync(g.ctx, g.record(2, "pending")).FirstErr())
		if outcome == kgo.TryCommit {
			g.want[windowKey("pending", g.window)]++
		}
		g.partitions = 2
		g.fillWindows()
		g.awaitCommit(g.topic("in"), 0, g.highWatermarks(g.topic("in"))[0])
		g.must(producer.EndTransaction(g.ctx, outcome))
	}
	g.partitions = 3
}

// In withIdlePartition, one of the new partitions never receives a record.
func (g *growth) withIdlePartition() {
	g.strategy = g.strategy.Idle(20 * time.Second)
	g.begin("first", "second")
	g.growTo(4)
	g.partitions = 3
	g.fillWindows()
}

// begin starts instances, and returns when they have processed some windows.
func (g *growth) begin(instances ...string) {
	g.launch(instances...)
	g.fillWindows()
	g.drain()
}

func (g *growth) launch(instances ...string) {
	for _, name := range instances {
		g.running = append(g.running, g.start(name))
	}
}

func (g *growth) stopAll() {
	for _, i := range g.running {
		g.stop(i)
	}
	g.running = nil
}

func (g *growth) growTo(partitions int32) {
	grown, err := g.admin.UpdatePartitions(g.ctx, int(partitions), g.topic("in"))
	g.must(errors.Join(err, grown.Error()))
	g.partitions = partitions
	g.await("the new partitions to have leaders", func() bool {
		ends, err := g.admin.ListEndOffsets(g.ctx, g.topic("in"))
		return err == nil && ends.Error() == nil && len(ends[g.topic("in")]) == int(partitions)
	})
}

func (g *growth) record(partition int32, word string) *kgo.Record {
	return &kgo.Record{Topic: g.topic("in"), Partition: partition, Value: []byte(word), Timestamp: g.window}
}

// write produces with a new client, which knows all partitions.
func (g *growth) write(records []*kgo.Record) {
	producer, err := g.newClient()
	g.must(err)
	defer producer.Close()
	g.must(producer.ProduceSync(g.ctx, records...).FirstErr())
}

// fillWindows writes every word to every partition, for three windows. The watermarks of the old partitions alone would close two.
func (g *growth) fillWindows() {
	var records []*kgo.Record
	for range 3 {
		for p := range g.partitions {
			for word := range strings.FieldsSeq("all streams lead to kafka") {
				records = append(records, g.record(p, word))
				g.want[windowKey(word, g.window)]++
			}
		}
		g.window = g.window.Add(time.Second)
	}
	g.write(records)
}

// verifyWindows closes all windows, and checks that each has one result, which counts all its records.
func (g *growth) verifyWindows() {
	g.window = g.window.Add(time.Minute)
	var records []*kgo.Record
	for p := range g.partitions {
		records = append(records, g.record(p, "end"))
	}
	g.write(records)
	g.drain()
	g.await("the results of all windows", func() bool { return len(g.read(g.topic("out"))) >= len(g.want) })
	g.stopAll()
	got := g.read(g.topic("out"))
	for _, key := range slices.Sorted(maps.Keys(g.want)) {
		if !slices.Equal(got[key], []string{strconv.Itoa(g.want[key])}) {
			g.must(fmt.Errorf("window %s has %d records, but its results are %v", key, g.want[key], got[key]))
		}
	}
	if len(got) != len(g.want) {
		g.must(fmt.Errorf("%d windows have records, but %d have results", len(g.want), len(got)))
	}
}

package steadyrate

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

type (
	ride   struct{ ID, Zone, Km int }
	tariff struct{ CentsPerKm int }
	fare   struct{ Ride, Zone, Cents int }
)

// fares prices each ride by its taxi's tariff, and sums the revenue per zone and second.
func fares() *stream.Topology {
	top, idle := stream.New("fares"), stream.Watermarks(watermark.Bounded(100*ms).Idle(2*time.Second))
	rides := top.Stream(stream.NewTopic("orders", serde.String, serde.JSON[ride]()), idle)
	tariffs := top.Table(stream.NewTopic("prices", serde.String, serde.JSON[tariff]()))
	priced := rides.JoinTable(tariffs, func(r ride, t tariff) fare { return fare{r.ID, r.Zone, r.Km * t.CentsPerKm} })
	priced.Map(func(f fare) string { return fmt.Sprint("fare ", f.Ride, " ", f.Cents) }).To(out)
	priced.GroupBy("by-zone", func(f fare) string { return fmt.Sprint(f.Zone) }).Windowed(window.Tumbling(time.Second)).
		Aggregate("revenue", func() int64 { return 0 }, func(sum int64, f fare) int64 { return sum + int64(f.Cents) }).Final().
		MapRecord(func(r stream.Record[string, int64]) string {
			return fmt.Sprint("revenue ", r.Key, " ", r.Time.Unix(), " ", r.Value)
		}).To(out)
	return top
}

// A dispatcher writes tariffs and rides in transactions, and predicts the results of fares.
type dispatcher struct {
	w       *world
	cl      *kgo.Client
	taxis   []string
	rides   int
	want    map[string]int // how often each result must appear
	revenue map[string]int // by zone and window
}

// dispatcher returns one whose taxis leave the last of three partitions empty.
func (w *world) dispatcher() *dispatcher {
	d := &dispatcher{w: w, cl: w.client(kgo.TransactionalID("dispatcher")), want: map[string]int{}, revenue: map[string]int{}}
	partitioner := kgo.StickyKeyPartitioner(nil).ForTopic("orders")
	for i := 0; len(d.taxis) < 2; i++ {
		if taxi := fmt.Sprint("taxi", i); partitioner.Partition(&kgo.Record{Key: []byte(taxi)}, 3) == len(d.taxis) {
			d.taxis = append(d.taxis, taxi)
		}
	}
	return d
}

// write writes one transaction with a value for each taxi, and lets 60 ms pass.
func (d *dispatcher) write(topic string, outcome kgo.TransactionEndTry, value func() any) {
	t := d.w.t
	require.NoError(t, d.cl.BeginTransaction())
	for _, taxi := range d.taxis {
		encoded, err := json.Marshal(value())
		require.NoError(t, err)
		require.NoError(t, d.cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: []byte(taxi), Value: encoded}).FirstErr())
	}
	require.NoError(t, d.cl.EndTransaction(t.Context(), outcome))
	d.w.sleep(60 * ms)
}

// drive writes n rounds of a new tariff, an aborted tariff, and rides.
func (d *dispatcher) drive(n int) {
	for range n {
		cents := 100 + d.rides
		d.write("prices", kgo.TryCommit, func() any { return tariff{cents} })
		d.write("prices", kgo.TryAbort, func() any { return tariff{-1} })
		d.write("orders", kgo.TryCommit, func() any {
			d.rides++
			r := ride{ID: d.rides, Zone: d.rides % 5, Km: 1 + d.rides%7}
			d.want[fmt.Sprint("fare ", r.ID, " ", r.Km*cents)] = 1
			d.revenue[fmt.Sprint("revenue ", r.Zone, " ", time.Now().Unix())] += r.Km * cents
			return r
		})
	}
}

// Input continues while the job is down, and while it restores onto an empty disk. Then the leaders of its inputs move.
func TestFaresAreExactAcrossARestartAtShortIntervals(t *testing.T) {
	for _, interval := range []time.Duration{2 * ms, 10 * ms} {
		t.Run(interval.String(), func(t *testing.T) {
			simulateTopics(t, layout{distances: [3]time.Duration{0, 2 * ms, 6 * ms}, commit: 3 * ms}, 3, nil, func(w *world) {
				place := func(shift int32) {
					for p := range int32(3) {
						require.NoError(w.t, w.cluster.MoveTopicPartition("orders", p, (p+shift)%3))
						require.NoError(w.t, w.cluster.MoveTopicPartition("prices", p, (p+shift+1)%3))
					}
				}
				place(0)
				w.config = withInterval(interval)
				first, got, d := w.launch(fares()), w.results(), w.dispatcher()
				d.drive(25)
				first.Stop()
				require.NotEmpty(w.t, got.snapshot())
				d.drive(3)
				release := w.abortAndDelayRestore()
				w.launch(fares())
				d.drive(10)
				release()
				d.drive(10)
				place(1)
				w.sleep(1500 * ms)
				for zoneAndWindow, cents := range d.revenue {
					d.want[fmt.Sprint(zoneAndWindow, " ", cents)] = 1
				}
				d.drive(1) // closes the earlier windows
				w.sleep(5 * time.Second)
				seen := map[string]int{}
				for value, at := range got.snapshot() {
					seen[value] = len(at)
				}
				require.Equal(w.t, d.want, seen)
			})
		})
	}
}

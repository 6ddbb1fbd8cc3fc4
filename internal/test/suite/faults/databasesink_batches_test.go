package faults

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// fileStore is a database that would create a file for each write.
type fileStore struct {
	*rows

	mu    sync.Mutex
	sizes []int
	times []time.Time
}

func newFileStore() *fileStore {
	db := &fileStore{rows: streamtest.NewDatabase[string, string]()}
	db.After = func(records []stream.Record[string, string]) error {
		db.mu.Lock()
		defer db.mu.Unlock()
		db.sizes, db.times = append(db.sizes, len(records)), append(db.times, time.Now())
		return nil
	}
	return db
}

// files returns the number of records and the time of each write.
func (db *fileStore) files() ([]int, []time.Time) {
	db.mu.Lock()
	defer db.mu.Unlock()
	return slices.Clone(db.sizes), slices.Clone(db.times)
}

// elapse advances simulated time, which passes only while all goroutines wait.
func elapse(d time.Duration) { <-time.After(d) }

// startIdle returns once the sink has claimed its empty log. Records that it finds at a claim would not wait.
func startIdle(t *testing.T, i *instance, partitions int32) []string {
	addrs := kafkatest.Fake(t).ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "text", partitions, nil)
	i.cfg.Brokers, i.cfg.Instance = addrs, "one"
	start(t, i, (*stream.App).Run)
	kafkatest.Eventually(t, waitTimeout, i.ready)
	elapse(time.Second)
	return addrs
}

func TestBatchEndsAtItsSizeOrAfterItsWait(t *testing.T) {
	const rounds, perRound, interval, wait = 20, 50, 500 * time.Millisecond, 30 * time.Second
	for name, c := range map[string]struct {
		size int
		want []int
		last time.Duration // from the first record to the last write
	}{
		"never full":   {math.MaxInt, []int{1000}, wait},
		"remainder":    {310, []int{310, 310, 310, 70}, 18*interval + wait},
		"exactly full": {500, []int{500, 500}, 19 * interval},
	} {
		t.Run(name, simulated(func(t *testing.T) {
			db := newFileStore()
			i := &instance{top: copied(db, stream.Fail(), stream.Batches(c.size, wait))}
			addrs := startIdle(t, i, 1)
			began := time.Now()
			for round := range rounds {
				more(t, addrs, round*perRound, perRound)
				elapse(time.Until(began.Add(time.Duration(round+1) * interval)))
			}
			awaitRecordCount(t, i, db.rows, rounds*perRound)
			require.NoError(t, i.stop())
			requireNumbers(t, db.rows, rounds*perRound)
			sizes, times := db.files()
			require.Equal(t, c.want, sizes)
			require.WithinRange(t, times[len(times)-1], began.Add(c.last), began.Add(c.last+interval))
		}))
	}
}

func TestSinkWithoutABatchWaitWritesEveryCommit(t *testing.T) {
	for most, opts := range map[int][]stream.IntoOption{50: nil, 7: {stream.Batches(7, 0)}} {
		t.Run(fmt.Sprint(most), simulated(func(t *testing.T) {
			db := newFileStore()
			i := &instance{top: copied(db, stream.Fail(), opts...)}
			addrs := startIdle(t, i, 1)
			for round := range 5 {
				more(t, addrs, round*50, 50)
				elapse(500 * time.Millisecond)
				requireNumbers(t, db.rows, (round+1)*50)
			}
			require.NoError(t, i.stop())
			sizes, _ := db.files()
			require.LessOrEqual(t, slices.Max(sizes), most)
		}))
	}
}

func TestWaitingBatchIsNoBacklogAndIsWrittenAtAStop(t *testing.T) {
	simulate(t, func(t *testing.T) {
		db, metrics := newFileStore(), prometheus.NewRegistry()
		i := &instance{cfg: stream.Config{Metrics: metrics}, top: copied(db, stream.Fail(), stream.Batches(100_000, time.Hour)), mostWaiting: 10}
		addrs := startIdle(t, i, 1)
		for round := range 4 {
			more(t, addrs, round*1500, 1500)
			elapse(5 * time.Second)
			require.NoError(t, i.ready())
			require.Equal(t, []float64{0}, databaseLags(t, metrics))
		}
		require.Empty(t, db.Records())
		require.NoError(t, i.stop())
		sizes, _ := db.files()
		require.Equal(t, []int{6000}, sizes)
		requireNumbers(t, db.rows, 6000)
	})
}

func databaseLags(t *testing.T, metrics *prometheus.Registry) (lags []float64) {
	families, err := metrics.Gather()
	require.NoError(t, err)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "weir_database_lag_records" {
				lags = append(lags, m.GetGauge().GetValue())
			}
		}
	}
	return lags
}

func TestBoundedRunDoesNotWaitForItsLastBatch(t *testing.T) {
	simulate(t, func(t *testing.T) {
		db := newFileStore()
		top := copied(db, stream.Fail(), stream.Batches(100_000, time.Hour))
		require.NoError(t, start(t, &instance{cfg: configOf(texts(t, 12_000)), top: top}, (*stream.App).RunUntilEnd).wait())
		requireNumbers(t, db.rows, 12_000)
		sizes, _ := db.files()
		// One may hold what the claim found, one is ended by the memory limit, and the end of the run can precede the last fetch.
		require.LessOrEqual(t, len(sizes), 4, sizes)
	})
}

func TestFailedBatchIsLagAndDoesNotWaitAgain(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const wait, outage = 30 * time.Second, 10 * time.Second
		db, metrics, began := newFileStore(), prometheus.NewRegistry(), time.Now()
		db.Before = func([]stream.Record[string, string]) error {
			if time.Since(began) < wait+outage+5*time.Second {
				return errors.New("the store is unavailable")
			}
			return nil
		}
		i := &instance{cfg: stream.Config{Metrics: metrics}, top: copied(db, stream.Fail(), stream.Batches(100_000, wait))}
		more(t, startIdle(t, i, 1), 0, 100)
		elapse(time.Until(began.Add(wait + outage)))
		require.ErrorContains(t, i.ready(), "the store is unavailable")
		require.GreaterOrEqual(t, databaseLags(t, metrics)[0], 100.0)
		elapse(15 * time.Second) // the rest of the outage, and a backoff
		requireNumbers(t, db.rows, 100)
		require.NoError(t, i.ready())
		require.NoError(t, i.stop())
	})
}

// The new owner writes the records at once. The previous owner still holds them, and its write after the wait is fenced.
func TestBatchOfAPausedInstanceIsFenced(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const wait = 40 * time.Second
		db, attempts := newFileStore(), make(chan int, 10)
		db.Before = func(records []stream.Record[string, string]) error {
			attempts <- len(records)
			return nil
		}
		cfg := stream.Config{SessionTimeout: 6 * time.Second, TransactionTimeout: 3 * time.Second}
		paused := &instance{cfg: cfg, top: copied(db, stream.Fail(), stream.Batches(100_000, wait))}
		addrs := startIdle(t, paused, 1)
		more(t, addrs, 0, 500)
		elapse(time.Second)
		release := paused.net.Hold()
		cfg.Brokers, cfg.Instance = addrs, "two"
		next := start(t, &instance{cfg: cfg, top: paused.top}, (*stream.App).Run)
		elapse(wait - 5*time.Second)
		requireNumbers(t, db.rows, 500)
		require.Len(t, attempts, 1)
		elapse(5 * time.Second)
		require.Len(t, attempts, 2)
		release()
		require.NoError(t, paused.stop())
		require.NoError(t, next.stop())
		requireNumbers(t, db.rows, 500)
	})
}

// sendLarge produces records of 100 kB, each in a commit of its own.
func sendLarge(t *testing.T, addrs []string, partition int32, n int) {
	for range n {
		value := bytes.Repeat([]byte("x"), 100_000)
		kafkatest.Produce(t, addrs, &kgo.Record{Topic: "text", Partition: partition, Key: []byte("k"), Value: value})
		elapse(200 * time.Millisecond)
	}
}

// Under this memory limit the sink has 4 MiB, of which one batch gets half.
func TestLargeRecordsEndABatchEarly(t *testing.T) {
	simulate(t, func(t *testing.T) {
		db := newFileStore()
		i := &instance{top: copied(db, stream.Fail(), stream.Batches(100_000, time.Hour))}
		addrs := startIdle(t, i, 2)
		sendLarge(t, addrs, 0, 2*21+19)
		sizes, _ := db.files()
		require.Equal(t, []int{21, 21}, sizes)
		sendLarge(t, addrs, 1, 15)
		sizes, _ = db.files()
		require.Equal(t, []int{21, 21, 19}, sizes, "the batch of the quiet partition must yield its memory")
		require.NoError(t, i.stop())
		sizes, _ = db.files()
		require.Equal(t, []int{21, 21, 19, 15}, sizes)
	})
}

package postgres

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/internal/test/kit/wait"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/serde"
)

const (
	partitions = 3
	limit      = 3 * time.Minute // timeout of each wait; allows for a loaded machine
)

// rig runs the addition job in child processes while input is produced.
type rig struct {
	t        *testing.T
	broker   *kafkatest.Broker
	admin    *kadm.Client
	server   *pgtest.Server
	pool     *pgxpool.Pool
	input    *input
	job      *proc.Child
	dir      string // of the state
	instance int    // number of the latest instance, which names its state directory
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, broker: kafkatest.Shared(t), server: pgtest.Start(t), dir: t.TempDir()}
	r.admin = kadm.NewClient(kafkatest.NewClient(t, r.broker.Addrs()))
	r.pool = r.server.Pool(t, additionTables...)
	kafkatest.CreateTopic(t, r.broker.Addrs(), "numbers", partitions, nil)
	r.input = newInput(t, r.broker.Addrs())
	r.job = r.start()
	return r
}

// start starts the job in the state directory of the latest instance.
func (r *rig) start(args ...string) *proc.Child {
	r.t.Helper()
	cmd := exec.Command(os.Args[0], args...)
	cmd.Env = append(os.Environ(), "INTO_DATABASE="+r.pool.Config().ConnString(), "WEIR_BROKERS="+r.broker.Addr(), "WEIR_SESSION_TIMEOUT=6s",
		"WEIR_STATE_DIR="+filepath.Join(r.dir, strconv.Itoa(r.instance)))
	return proc.StartInTest(r.t, cmd)
}

// kill kills the job when there is something in Kafka that the database does not have yet, and starts it again.
func (r *rig) kill() {
	r.t.Helper()
	before := r.position()
	r.until("the database advances", func() bool { return r.position() > before+100 })
	before = r.position()
	require.NoError(r.t, r.server.Pause())
	r.until("the log advances", func() bool {
		ends, err := r.admin.ListCommittedOffsets(r.t.Context(), "addition-sums-changelog")
		end := int64(0)
		ends.Each(func(o kadm.ListedOffset) { end += o.Offset })
		return err == nil && end > before+1000
	})
	require.NoError(r.t, r.job.Signal(os.Kill))
	_ = r.job.Wait()
	require.NoError(r.t, r.server.Resume())
	r.job = r.start()
}

// pause stops the job for longer than its session, while a second instance takes its place.
func (r *rig) pause() {
	r.t.Helper()
	before := r.position()
	r.until("the database advances", func() bool { return r.position() > before })
	claimed := r.queryInt("SELECT max(epoch) FROM weir_positions")
	require.NoError(r.t, r.job.Pause())
	old := r.job
	r.instance++
	r.job = r.start()
	r.until("the second instance has all claims", func() bool {
		return r.queryInt(fmt.Sprintf("SELECT count(*) FROM weir_positions WHERE epoch <= %d", claimed)) == 0
	})
	require.NoError(r.t, old.Resume())
	before = r.position()
	r.until("the database advances", func() bool { return r.position() > before+100 })
	require.NoError(r.t, old.Signal(os.Kill))
}

// finish waits for size input records, then runs the job to the end of the input, which closes all windows.
func (r *rig) finish(size int64) {
	r.t.Helper()
	r.until("all numbers are written", func() bool { return r.input.written.Load() >= size })
	r.input.stop()
	require.NoError(r.t, r.job.Signal(syscall.SIGTERM))
	require.NoError(r.t, r.job.Wait())
	require.NoError(r.t, r.start("-once").Wait())
}

// position returns the number of log offsets that the sums sink has applied.
func (r *rig) position() int64 {
	return r.queryInt("SELECT coalesce(sum(position + 1), 0)::bigint FROM weir_positions WHERE topic = 'addition-sums-changelog'")
}

// queryInt returns the result of an integer query, or -1 on error.
func (r *rig) queryInt(query string) int64 {
	var n int64
	if r.pool.QueryRow(r.t.Context(), query).Scan(&n) != nil {
		return -1
	}
	return n
}

func (r *rig) sums() map[string]int64 {
	rows, err := r.pool.Query(r.t.Context(), "SELECT key, n FROM sums")
	require.NoError(r.t, err)
	sums := map[string]int64{}
	for rows.Next() {
		var key string
		var n int64
		require.NoError(r.t, rows.Scan(&key, &n))
		sums[key] = n
	}
	require.NoError(r.t, rows.Err())
	return sums
}

func (r *rig) until(what string, done func() bool) {
	r.t.Helper()
	r.job.Eventually(r.t, limit, wait.Condition(what, done))
}

// input produces random numbers until it is stopped, and tracks the expected results.
type input struct {
	written atomic.Int64
	sums    map[string]int64
	windows map[windowed]int64
	stop    func() // blocks until the producer exits
}

func newInput(t *testing.T, brokers []string) *input {
	in := &input{sums: map[string]int64{}, windows: map[windowed]int64{}}
	client := kafkatest.NewClient(t, brokers, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	random := tier.Random(t)
	go func() { done <- in.write(ctx, client, random) }()
	in.stop = func() {
		cancel()
		require.NoError(t, <-done)
	}
	t.Cleanup(cancel)
	return in
}

func (in *input) write(ctx context.Context, client *kgo.Client, random *rand.Rand) error {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for {
		var records []*kgo.Record
		for range 50 {
			for p := range int32(partitions) {
				key, n := fmt.Sprintf("%d-%d", p, random.IntN(20)), random.Int64N(1000)
				value, err := serde.Int64.Append(nil, n)
				if err != nil {
					return err
				}
				records = append(records, &kgo.Record{Topic: "numbers", Partition: p, Key: []byte(key), Value: value, Timestamp: at})
				in.sums[key] += n
				in.windows[windowed{Key: n % 10, Start: at.Truncate(time.Second)}]++
			}
			at = at.Add(time.Millisecond)
		}
		if err := client.ProduceSync(context.WithoutCancel(ctx), records...).FirstErr(); err != nil {
			return err
		}
		in.written.Add(int64(len(records)))
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

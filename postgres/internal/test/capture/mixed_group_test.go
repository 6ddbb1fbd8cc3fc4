package capture

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/postgres/cdc"
	"github.com/weirstream/weir/postgres/outbox"
	"github.com/weirstream/weir/stream"
)

func startRelay(t *testing.T, program string, brokers []string, d database, env ...string) *proc.Child {
	cmd := exec.Command(program)
	cmd.Env = append(append(os.Environ(), "WEIR_BROKERS="+brokers[0], "DATABASE_URL="+d.Address(), "WEIR_HTTP=127.0.0.1:0"), env...)
	return proc.StartInTest(t, cmd)
}

// A roll replaces the relay of the last release by this version, goes back, and replaces it again, while the database is written to.
type roll struct {
	database
	env     []string                                           // of the released relay
	current func(ctx context.Context, cfg stream.Config) error // runs this version
	write   func(ctx context.Context, n int) error             // causes one record, with the key n
}

// Each change must be in the topic once and in order, so no relay may copy a table again.
func TestMixedGroupOfRelays(t *testing.T) {
	released, err := measure.BuildRelease(t.Context(), "postgres/cmd/weir-relay", filepath.Join(t.TempDir(), "build"), "610407de")
	require.NoError(t, err)

	for _, viaRoot := range []bool{false, true} {
		t.Run(fmt.Sprint("tables via root=", viaRoot), func(t *testing.T) {
			d := newDatabase(t, "public.t", "CREATE TABLE t (id int PRIMARY KEY) PARTITION BY HASH (id)",
				"CREATE TABLE t0 PARTITION OF t FOR VALUES WITH (MODULUS 2, REMAINDER 0)",
				"CREATE TABLE t1 PARTITION OF t FOR VALUES WITH (MODULUS 2, REMAINDER 1)",
				fmt.Sprintf("CREATE PUBLICATION pub FOR TABLE t WITH (publish_via_partition_root = %t)", viaRoot))
			slot := slotOf(d.Address())
			roll{d, []string{"CDC_SLOT=" + slot, "CDC_PUBLICATION=pub"}, func(ctx context.Context, cfg stream.Config) error {
				cfg.ID = slot
				return stream.Ingest(ctx, cfg, cdc.Tables(d.Address(), slot, "pub", nil))
			}, func(ctx context.Context, n int) error {
				_, err := d.pool.Exec(ctx, "INSERT INTO t VALUES ($1)", n)
				return err
			}}.run(t, released)
		})
	}
	t.Run("outbox by polling", func(t *testing.T) {
		d := newDatabase(t, "events", outbox.Schema)
		roll{d, nil, func(ctx context.Context, cfg stream.Config) error {
			return outbox.Relay(ctx, cfg, outbox.Table(d.pool))
		}, d.writeEvent}.run(t, released)
	})
	t.Run("outbox by replication", func(t *testing.T) {
		d := newDatabase(t, "events", outbox.Schema)
		slot := slotOf(d.Address())
		roll{d, []string{"CDC_SLOT=" + slot}, func(ctx context.Context, cfg stream.Config) error {
			cfg.ID = slot
			return stream.Ingest(ctx, cfg, cdc.Outbox(d.Address(), slot))
		}, d.writeEvent}.run(t, released)
	})
}

func (d database) writeEvent(ctx context.Context, n int) error {
	return pgx.BeginFunc(ctx, d.pool, func(tx pgx.Tx) error {
		return outbox.Write(ctx, tx, outbox.Event{Topic: d.topic, AggregateID: fmt.Sprint(n), Payload: []byte("{}")})
	})
}

func (r roll) run(t *testing.T, released string) {
	cfg := stream.Config{Brokers: kafkatest.Fake(t, kfake.SeedTopics(1, r.topic)).ListenAddrs()}
	next, read := reader(t, cfg.Brokers, r.topic), 0
	var written atomic.Int64
	awaitWritten := func(n int64) { read += len(next(int(n) - read)) }
	start := func(isReleased bool) (stop func()) {
		if !isReleased {
			return apptest.Start(t, func(ctx context.Context) error { return r.current(ctx, cfg) }).Stop
		}
		relay := startRelay(t, released, cfg.Brokers, r.database, r.env...)
		return func() { require.NoError(t, relay.Stop(), relay.Tail()) }
	}

	require.NoError(t, r.write(t.Context(), int(written.Add(1))))
	stop := start(true)
	awaitWritten(1) // a copy would not keep the order of later rows
	for _, isReleased := range []bool{false, true, false} {
		const changes = 300
		end, failure := written.Load()+changes, make(chan error, 1)
		go func() {
			var err error
			for err == nil && written.Load() < end {
				err = r.write(t.Context(), int(written.Add(1)))
			}
			failure <- err
		}()
		stopNext := start(isReleased)
		awaitWritten(end - changes + 1)
		stop()
		require.NoError(t, <-failure)
		require.NoError(t, r.write(t.Context(), int(written.Add(1)))) // only the successor can publish this
		awaitWritten(written.Load())
		stop = stopNext
	}
	stop()

	records := kafkatest.ReadAll(t, cfg.Brokers, r.topic, kgo.ReadCommitted())[0]
	require.Len(t, records, int(written.Load()))
	for i, record := range records {
		require.Equal(t, fmt.Sprint(i+1), string(record.Key))
	}
}

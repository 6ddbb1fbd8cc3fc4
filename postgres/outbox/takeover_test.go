package outbox

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/runtime/ingest"
	"github.com/weirstream/weir/internal/test/kit/faultnet"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/stream"
)

func awaitRole(t *testing.T, from Source, want role) {
	t.Helper()
	require.Eventually(t, func() bool {
		r, _ := from.status().get()
		return r == want
	}, time.Minute, 5*time.Millisecond)
}

// keyed returns an event for each key.
func keyed(topic string, keys ...string) (events []Event) {
	for _, key := range keys {
		events = append(events, Event{Topic: topic, AggregateID: key})
	}
	return events
}

// stepped is a relay that a test drives step by step.
type stepped struct {
	*table
	id identity
}

// chooseBatch takes the lease of a new outbox and chooses the first batch, without publishing it.
func chooseBatch(t *testing.T, pool *pgxpool.Pool, name string) (stepped, batch) {
	t.Helper()
	from := Table(pool).(*table)
	t.Cleanup(from.disconnect)
	require.NoError(t, from.open(t.Context(), name))
	taken, err := from.claim(t.Context(), func(string) {})
	require.NoError(t, err)
	b, err := from.next(t.Context(), 0)
	require.NoError(t, err)
	return stepped{from, taken.own}, b
}

func (s stepped) startProducer(t *testing.T, addrs []string, opts ...kgo.Opt) *ingest.Producer {
	t.Helper()
	kafka, err := ingest.Connect(t.Context(), newRelay(stream.Config{Brokers: addrs, Client: opts}, s.table).cfg, func(string, ...any) {})
	require.NoError(t, err)
	t.Cleanup(kafka.Close)
	require.NoError(t, kafka.EnsurePositionTopic(t.Context(), s.id.inKafka().Name))
	p, err := kafka.StartProducer(t.Context(), s.id.inKafka())
	require.NoError(t, err)
	t.Cleanup(p.Close)
	return p
}

func publish(t *testing.T, p *ingest.Producer, b batch) error {
	return p.Commit(t.Context(), &ingest.Batch{Records: b.events, Position: ingest.Position{Value: b.position()}})
}

func expireLease(t *testing.T, pool *pgxpool.Pool) {
	t.Helper()
	_, err := pool.Exec(t.Context(), "UPDATE weir_relays SET seen_at = seen_at - interval '1 day'")
	require.NoError(t, err)
}

func TestRelayWithAnotherIDStandsBy(t *testing.T) {
	addrs, pool := kafkatest.Fake(t, kfake.SeedTopics(1, "events")).ListenAddrs(), pgtest.Shared(t).Pool(t, Schema)
	first, second := Table(pool, Lease(time.Hour)), Table(pool, Lease(4*time.Second))
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- Relay(ctx, stream.Config{Brokers: addrs, ID: "first"}, first) }()
	awaitRole(t, first, active)
	relayAll(t, stream.Config{Brokers: addrs, ID: "second"}, second).Await(t, "standing by")
	require.NoError(t, Ready(second))
	writeEvents(t, pool, keyed("events", "1", "2")...)
	awaitEmpty(t, pool)

	stop()
	require.NoError(t, <-ended)
	require.ErrorIs(t, Ready(first), errStopped)
	writeEvents(t, pool, keyed("events", "3")...)
	awaitEmpty(t, pool)
	awaitRole(t, second, active)
	require.Equal(t, []string{"1", "2", "3"}, committedKeys(t, addrs, "events"))
}

// A relay stops at each step of a batch, one with another ID takes over, and then the first one resumes.
func TestTakeoverByAnotherID(t *testing.T) {
	// Each case runs the steps up to the pause, and returns the remaining ones.
	for name, pause := range map[string]func(t *testing.T, addrs []string, old stepped, b batch) (resume func()){
		"chosen": func(t *testing.T, addrs []string, old stepped, b batch) func() {
			return func() {
				require.Equal(t, b.position(), old.startProducer(t, addrs).Committed.Value, "it would publish the batch again")
			}
		},
		"initialized": func(t *testing.T, addrs []string, old stepped, b batch) func() {
			p := old.startProducer(t, addrs)
			return func() { require.Error(t, publish(t, p, b)) }
		},
		"produced": func(t *testing.T, addrs []string, old stepped, b batch) func() {
			ending, resumed, ended := make(chan struct{}), make(chan struct{}), make(chan error, 1)
			pause := sync.OnceFunc(func() { close(ending) })
			proxy := faultnet.Proxy{Select: func(req kmsg.Request) *faultnet.Fault {
				if _, ok := req.(*kmsg.EndTxnRequest); ok {
					pause()
					select {
					case <-resumed:
					case <-t.Context().Done():
					}
				}
				return nil
			}}
			p := old.startProducer(t, addrs, kgo.Dialer(proxy.Dial))
			go func() { ended <- publish(t, p, b) }()
			select {
			case <-ending:
			case err := <-ended:
				require.FailNow(t, "the transaction ended without EndTxn", "%v", err)
			}
			return func() {
				close(resumed)
				require.Error(t, <-ended)
			}
		},
		"committed": func(t *testing.T, addrs []string, old stepped, b batch) func() {
			require.NoError(t, publish(t, old.startProducer(t, addrs), b))
			return func() {}
		},
	} {
		t.Run(name, func(t *testing.T) {
			addrs, pool, topic := kafkatest.Shared(t).Addrs(), pgtest.Shared(t).Pool(t, Schema), "takeover-"+name
			kafkatest.CreateTopic(t, addrs, topic, 1, nil)
			writeEvents(t, pool, keyed(topic, "1", "2")...)
			old, b := chooseBatch(t, pool, topic+"-old")
			resume := pause(t, addrs, old, b)
			writeEvents(t, pool, keyed(topic, "3")...)
			expireLease(t, pool)
			relayAll(t, stream.Config{Brokers: addrs, ID: topic + "-new"}, Table(pool))
			awaitEmpty(t, pool)

			resume()
			writeEvents(t, pool, keyed(topic, "4")...)
			_, err := old.next(t.Context(), b.number)
			require.ErrorIs(t, err, errFenced)
			awaitEmpty(t, pool)
			require.Equal(t, []string{"1", "2", "3", "4"}, committedKeys(t, addrs, topic))
		})
	}
}

// Version 535911c leaves the sequence numbers of a deleted batch in its row.
func TestRelayTakesOverFromARowThatListsDeletedEvents(t *testing.T) {
	addrs := kafkatest.Fake(t, kfake.SeedTopics(1, "events")).ListenAddrs()
	pool := pgtest.Shared(t).Pool(t, Schema, "ALTER TABLE weir_outbox ALTER seq RESTART 10",
		`INSERT INTO weir_relays (name, owner, epoch, number, seqs, asleep, seen_at)
			VALUES ('idle', 'earlier', 3, 7, '{8,9}', true, now() - interval '1 hour')`)
	relayAll(t, stream.Config{Brokers: addrs}, Table(pool))
	writeEvents(t, pool, keyed("events", "1")...)
	awaitEmpty(t, pool)
	require.Equal(t, []string{"1"}, committedKeys(t, addrs, "events"))
}

// After a failover to a lagging replica, a pooler can keep the relay's connection open.
func TestRelayDeletesNothingAfterDatabaseWentBack(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, Schema)
	writeEvents(t, pool, keyed("events", "published")...)
	relay, b := chooseBatch(t, pool, "outbox")
	_, err := pool.Exec(t.Context(), "TRUNCATE weir_outbox RESTART IDENTITY; UPDATE weir_relays SET number = 0, seqs = '{}'")
	require.NoError(t, err)
	writeEvents(t, pool, keyed("events", "same sequence number")...)
	_, err = relay.next(t.Context(), b.number)
	require.ErrorIs(t, err, errFenced)
	relay.release(t.Context())
	waiting, err := relay.backlog(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 1, waiting.events)
}

func TestChosenBatchIsDurableWithoutSynchronousCommit(t *testing.T) {
	server := pgtest.Start(t, "synchronous_commit=off", "wal_writer_delay=10000", "wal_writer_flush_after=1GB")
	pool := server.Pool(t, Schema)
	writeEvents(t, pool, keyed("events", "1")...)
	chooseBatch(t, pool, "outbox")
	require.NoError(t, server.Kill9())
	require.NoError(t, server.Restart())
	pool.Reset()
	var seqs []int64
	require.NoError(t, pool.QueryRow(t.Context(), "SELECT seqs FROM weir_relays WHERE number = 1").Scan(&seqs))
	require.Equal(t, []int64{1}, seqs)
}

// pgx buffers notifications without limit, so a standby must not receive any and the active relay must consume them.
func TestNotificationsDoNotAccumulate(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, Schema)
	channels := func(from *table) (n int64) {
		require.NoError(t, queryRow(t.Context(), from.conn.Conn(), query("SELECT count(*) FROM pg_listening_channels()"), &n))
		return n
	}
	writeEvents(t, pool, keyed("events", "1")...)
	holder, _ := chooseBatch(t, pool, "outbox")
	require.EqualValues(t, 1, channels(holder.table))
	other := Table(pool, Lease(time.Hour)).(*table)
	defer other.disconnect()
	require.NoError(t, other.open(t.Context(), "outbox"))
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	_, err := other.claim(ctx, func(string) { stop() })
	require.ErrorIs(t, err, context.Canceled)
	require.Zero(t, channels(other))

	_, err = holder.run(t.Context(), query("SELECT pg_notify('weir_outbox', n::text) FROM generate_series(1, 3) n"))
	require.NoError(t, err)
	require.NoError(t, holder.wait(t.Context())) // returns at once, because an event is waiting
	buffered, _ := holder.conn.Conn().WaitForNotification(ctx)
	require.Nil(t, buffered)
}

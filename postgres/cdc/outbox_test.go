package cdc

import (
	"context"
	"fmt"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/postgres/outbox"
	"github.com/weirstream/weir/stream"
)

func captureOutbox(t *testing.T, server *pgtest.Server) *pipeline {
	p := newPipeline(t, server, outbox.Schema)
	return p.use(Outbox(p.pool.Config().ConnString(), fmt.Sprint("slot_", slots.Add(1))))
}

func (p *pipeline) write(events ...outbox.Event) error {
	return pgx.BeginFunc(context.Background(), p.pool, func(tx pgx.Tx) error { return outbox.Write(context.Background(), tx, events...) })
}

// writeKeys writes an event for each character of keys, in one transaction.
func (p *pipeline) writeKeys(keys string) {
	p.t.Helper()
	var events []outbox.Event
	for _, key := range keys {
		events = append(events, outbox.Event{Topic: "events", AggregateID: string(key)})
	}
	require.NoError(p.t, p.write(events...))
}

// expectKeys catches up, and checks the keys of the new records and that the outbox is empty.
func (p *pipeline) expectKeys(want string) {
	p.t.Helper()
	require.NoError(p.t, p.catchUp())
	got := ""
	for _, r := range p.records {
		got += string(r.Key)
	}
	p.records = nil
	require.Equal(p.t, want, got)
	require.Empty(p.t, p.query("SELECT aggregate_id FROM weir_outbox"))
}

func TestOutboxRecordsAreTheSameFromTableAndLog(t *testing.T) {
	p := captureOutbox(t, pgtest.SharedLogical(t))
	full := outbox.Event{ID: uuid.NewV7(), Tenant: "acme", Aggregate: "order", AggregateID: "7", Version: 3, Type: "paid", Topic: "orders",
		Payload: []byte{0, 255}, Correlation: "c", Causation: "d", Headers: stream.Headers{{Key: `a,"b`, Value: []byte{'\\'}}, {Key: "nil"}}}
	for range 2 {
		require.NoError(t, p.write(full, outbox.Event{Topic: "t", AggregateID: "tombstone"},
			outbox.Event{Topic: "t", AggregateID: "empty", Payload: []byte{}}))
		p.exec(`INSERT INTO weir_outbox (id, tenant, aggregate, aggregate_id, version, type, topic, header_keys, header_values, correlation,
			causation) VALUES (gen_random_uuid(), '', '', 'malformed', 0, '', 't', '{a}', '{}', '', '')`)
		written := p.query("SELECT (extract(epoch FROM min(created_at)) * 1000000)::bigint::text FROM weir_outbox")[0]
		require.NoError(t, p.catchUp())
		r := p.records
		p.expectKeys("7tombstoneemptymalformed")
		want := append([]kgo.RecordHeader{}, full.Headers...)
		for _, h := range [][2]string{{"event-id", full.ID.String()}, {"event-type", "paid"}, {"tenant", "acme"}, {"aggregate", "order"},
			{"aggregate-version", "3"}, {"correlation-id", "c"}, {"causation-id", "d"}} {
			want = append(want, kgo.RecordHeader{Key: h[0], Value: []byte(h[1])})
		}
		require.Equal(t, want, r[0].Headers)
		require.Equal(t, "orders", r[0].Topic)
		require.Equal(t, written, fmt.Sprint(r[0].Timestamp.UnixMicro()))
		require.Equal(t, [][]byte{{0, 255}, nil, {}}, [][]byte{r[0].Value, r[1].Value, r[2].Value})
		require.Nil(t, r[2].Context)
		require.NotNil(t, r[3].Context, "the malformed event must be marked as rejected")
	}
}

//weir:race
func TestOutboxPublishesEachEventOnceDespiteCrashesBeforeTheDeletion(t *testing.T) {
	p := captureOutbox(t, pgtest.SharedLogical(t))
	p.source.batchRecords = 3
	crashAfter := func(records int) {
		for {
			require.NoError(t, p.commit())
			if len(p.records) >= records {
				p.crash()
				return
			}
			require.NoError(t, p.source.Ack(t.Context()))
		}
	}
	p.writeKeys("abcdefg")
	crashAfter(3)
	p.writeKeys("hi")
	crashAfter(6)
	p.expectKeys("abcdefghi")
	p.writeKeys("jklmnop")
	crashAfter(3)
	crashAfter(6)
	p.expectKeys("jklmnop")

	// The log lacks events while the table is not published, and the table supplies them.
	p.crash()
	p.writeKeys("q")
	p.exec("ALTER PUBLICATION " + p.source.slot + " DROP TABLE weir_outbox")
	p.writeKeys("r")
	p.expectStop("must publish all inserts")
	p.exec("ALTER PUBLICATION " + p.source.slot + " ADD TABLE weir_outbox")
	p.expectKeys("qr")

	// So it does after the loss of the slot.
	p.writeKeys("s")
	crashAfter(1)
	p.release()
	p.writeKeys("t")
	p.exec("SELECT pg_drop_replication_slot(" + quoteLiteral(p.source.slot) + ")")
	p.expectStop("slot is lost", "publishes the events that are in weir_outbox")
	p.position = nil
	p.expectKeys("st")
}

func TestOutboxWaitsForThePollingRelayAndForDeletions(t *testing.T) {
	p := captureOutbox(t, pgtest.SharedLogical(t))
	p.writeKeys("a")
	p.exec("INSERT INTO weir_relays (name, owner, epoch, number, seqs, asleep, seen_at) VALUES ('r', 'p', 1, 0, '{}', true, 'infinity')")
	require.ErrorContains(t, p.step(), "polling relay")
	p.exec("UPDATE weir_relays SET seen_at = '-infinity'",
		"CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'",
		"CREATE TRIGGER keep BEFORE DELETE ON weir_outbox FOR EACH ROW EXECUTE FUNCTION keep()")
	var err error
	for err == nil {
		err = p.step()
	}
	require.ErrorContains(t, err, "makes DELETE skip rows")
	require.ErrorContains(t, p.step(), "makes DELETE skip rows")
	p.exec("DROP TRIGGER keep ON weir_outbox")
	p.expectKeys("a")
}

// A commit that waits for a synchronous standby is in the log, but DELETE cannot see its rows.
func TestOutboxWaitsUntilACommitIsVisible(t *testing.T) {
	p := captureOutbox(t, pgtest.Start(t, append(pgtest.Logical, "synchronous_standby_names=absent", "synchronous_commit=local")...))
	p.expectKeys("")
	written := make(chan error)
	go func() {
		written <- pgx.BeginFunc(t.Context(), p.pool, func(tx pgx.Tx) error {
			if _, err := tx.Exec(t.Context(), "SET LOCAL synchronous_commit = on"); err != nil {
				return err
			}
			return outbox.Write(t.Context(), tx, outbox.Event{Topic: "events", AggregateID: "a"})
		})
	}()
	p.await("SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
	go func() { // releases the commit once the source is waiting for it
		for released := false; !released && sleep.For(t.Context(), 10*time.Millisecond) == nil; {
			_ = p.pool.QueryRow(t.Context(), `SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'
				AND EXISTS (SELECT FROM pg_stat_activity WHERE query = 'SELECT pg_current_snapshot()')`).Scan(&released)
		}
	}()
	p.untilRecords(1)
	require.Empty(t, p.query("SELECT pid::text FROM pg_stat_activity WHERE wait_event = 'SyncRep'"))
	require.NoError(t, <-written)
	p.expectKeys("a")
}

package eventstore_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/postgres/eventstore"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/stream"
)

const waiting = "waiting for the open transactions"

// seats is a projection in which a note claims a seat, and the first claim wins.
func seats(table string) eventstore.Projection[change] {
	return ordered(eventstore.Projection[change]{Name: table, Apply: func(ctx context.Context, tx pgx.Tx, m event.Meta, c change) error {
		_, err := tx.Exec(ctx, "INSERT INTO "+table+" VALUES ($1, $2) ON CONFLICT DO NOTHING", m.AggregateID, c.(noted).Text)
		return err
	}})
}

func (b *bank) begin() pgx.Tx {
	tx, err := b.pool.Begin(b.ctx)
	require.NoError(b.t, err)
	b.t.Cleanup(func() { _ = tx.Rollback(context.Background()) })
	return tx
}

// claim appends a note, and returns the event's entry in a journal.
func (b *bank) claim(tx pgx.Tx, id eventstore.ID) string {
	_, version, err := b.Execute(b.ctx, tx, id, event.Meta{}, func(account) ([]change, error) { return []change{noted{"1A"}}, nil })
	require.NoError(b.t, err)
	return fmt.Sprint(id.Key, version)
}

// onPoll is a tracer that is called before each query for open transactions.
type onPoll func()

func (f onPoll) TraceQueryStart(ctx context.Context, _ *pgx.Conn, query pgx.TraceQueryStartData) context.Context {
	if strings.Contains(query.SQL, "virtualtransaction") {
		f()
	}
	return ctx
}

func (onPoll) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func TestFirstClaimOfASeatWinsAlthoughItCommitsLast(t *testing.T) {
	for name, project := range map[string]func(*bank) error{
		"rebuild": func(b *bank) error { return b.Rebuild(b.ctx, seats("live")) },
		"consumer": func(b *bank) error {
			c, records := b.consumer(seats("live")), b.outboxRecords()
			for {
				if err := c.apply(records...); err == nil || !strings.Contains(err.Error(), waiting) {
					return err
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBank(t, namesTable("live"), namesTable("rebuilt"))
			slow := b.begin()
			b.claim(slow, alice)
			b.claim(nil, bob)
			config, polls := b.pool.Config(), 0
			config.ConnConfig.Tracer = onPoll(func() {
				if polls++; polls == 3 {
					require.NoError(t, slow.Commit(b.ctx))
				}
			})
			require.NoError(t, project(bankOn(t, pgtest.Connect(t, config), definition())))
			require.Equal(t, "alice=1A", b.names("live"))
			require.NoError(t, b.Rebuild(b.ctx, seats("rebuilt")))
			require.Equal(t, "alice=1A", b.names("rebuilt"))
		})
	}
}

func TestUniqueIndexRejectsTheSameClaimLiveAndInARebuild(t *testing.T) {
	eventstore.ReportWaitsAtOnce(t)
	b := newBank(t, namesTable("live"), namesTable("rebuilt"))
	idle, slow := b.begin(), b.begin()
	b.claim(slow, alice)
	b.claim(nil, bob)
	_, err := idle.Exec(b.ctx, "SELECT count(*), txid_current() FROM weir_events") // it appends nothing, so it delays nothing
	require.NoError(t, err)
	c, ofBob := b.consumer(ordered(names("live"))), b.outboxRecords()
	require.ErrorContains(t, c.apply(ofBob...), waiting)
	require.NoError(t, slow.Commit(b.ctx))
	require.True(t, stream.IsPermanent(c.apply(ofBob...)))
	require.ErrorContains(t, b.Rebuild(b.ctx, ordered(names("rebuilt"))), `aggregate "bob"`)
	require.Equal(t, []string{"alice=1A", "alice=1A"}, []string{b.names("live"), b.names("rebuilt")})
}

func TestOrderedProjectionWaitsOnlyForEventsThatMayComeFirst(t *testing.T) {
	eventstore.ReportWaitsAtOnce(t)
	b := newBank(t, journalTable("journal"))
	earlier, later := b.begin(), b.begin()
	b.claim(earlier, alice)
	b.claim(nil, bob)
	c, records := b.consumer(ordered(journal("journal"))), b.outboxRecords()
	err := c.apply(records...)
	require.ErrorContains(t, err, fmt.Sprintf("processes [%d]", earlier.Conn().PgConn().PID()))
	require.False(t, stream.IsPermanent(err))

	b.claim(later, bob)
	require.NoError(t, earlier.Rollback(b.ctx))
	require.NoError(t, c.apply(records...))
	require.NoError(t, later.Commit(b.ctx))

	// A command may wait for the projection while it decides.
	_, _, err = b.Execute(b.ctx, nil, alice, event.Meta{}, func(account) ([]change, error) { return nil, c.apply(b.outboxRecords()...) })
	require.NoError(t, err)
	require.Equal(t, "bob1 bob2", b.journal("journal"))
}

func TestCommandIsVisibleAsOpenBeforeItsEventsHaveATime(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, eventstore.Schema, `CREATE FUNCTION check_lock() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			ASSERT EXISTS (SELECT FROM pg_locks WHERE pid = pg_backend_pid() AND relation = 'weir_events'::regclass AND mode = 'RowExclusiveLock');
			RETURN NULL;
		END $$;
		CREATE TRIGGER check_lock BEFORE UPDATE OF recorded_at ON weir_aggregates EXECUTE FUNCTION check_lock()`)
	bankOn(t, pgtest.InMode(t, pool, pgx.QueryExecModeExec), definition()).deposits(alice, 1)
}

// overlaps generates transactions that overlap, and delivers their records in any order.
type overlaps struct {
	*bank
	*rand.Rand
	live    *consumer
	open    [3]pgx.Tx
	entries [3][]string // of the open transactions
	records []record    // committed, and not yet applied
	want    []string    // in the order of appending
}

func (o *overlaps) step() {
	switch i, n := o.IntN(len(o.open)), o.IntN(20); {
	case n < 6:
		if o.open[i] == nil {
			o.open[i] = o.begin()
		}
		entry := o.claim(o.open[i], eventstore.ID{Key: string(rune('a' + 2*i + o.IntN(2)))}) // no other transaction has locked it
		o.entries[i], o.want = append(o.entries[i], entry), append(o.want, entry)
	case n < 13:
		o.end(i, n > 6)
	case n < 19:
		o.deliver()
	default:
		o.live = bankOn(o.t, o.pool, definition()).consumer(ordered(journal("live"))) // a restart
	}
}

func (o *overlaps) end(i int, commit bool) {
	switch {
	case o.open[i] == nil:
	case commit:
		require.NoError(o.t, o.open[i].Commit(o.ctx))
		o.records = append(o.records, o.outboxRecords()...)
	default:
		require.NoError(o.t, o.open[i].Rollback(o.ctx))
		o.want = slices.DeleteFunc(o.want, func(entry string) bool { return slices.Contains(o.entries[i], entry) })
	}
	o.open[i], o.entries[i] = nil, nil
}

func (o *overlaps) deliver() {
	if len(o.records) == 0 {
		return
	}
	i := o.IntN(len(o.records))
	if err := o.live.apply(o.records[i]); err != nil {
		require.ErrorContains(o.t, err, waiting)
		return
	}
	o.records = slices.Delete(o.records, i, i+1)
}

func TestGeneratedOverlappingTransactionsHaveOneOrder(t *testing.T) {
	eventstore.ReportWaitsAtOnce(t)
	eventstore.SetListSize(t, 29)
	seed := tier.Seed(t)
	config := pgtest.Shared(t).Pool(t, journalTable("live"), journalTable("rebuilt")).Config()
	config.MaxConns = 6
	b := bankOn(t, pgtest.Connect(t, config), definition())
	o := overlaps{bank: b, Rand: rand.New(rand.NewPCG(seed, 0)), live: b.consumer(ordered(journal("live")))}
	for range 600 {
		o.step()
	}
	for i := range o.open {
		o.end(i, true)
	}
	require.NoError(t, o.live.apply(o.records...))
	require.NoError(t, b.Rebuild(b.ctx, ordered(journal("rebuilt"))))
	require.Equal(t, strings.Join(o.want, " "), b.journal("rebuilt"))
	require.Equal(t, b.journal("rebuilt"), b.journal("live"))
}

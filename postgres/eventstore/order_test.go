package eventstore_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/postgres"
	"github.com/weirstream/weir/postgres/eventstore"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/postgres/outbox"
	"github.com/weirstream/weir/stream"
)

func namesTable(name string) string {
	return "CREATE TABLE " + name + " (key text PRIMARY KEY, name text UNIQUE)"
}

// names is a projection in which a note renames its account, and no two accounts have one name.
func names(table string) eventstore.Projection[change] {
	return eventstore.Projection[change]{Name: table, Apply: func(ctx context.Context, tx pgx.Tx, m event.Meta, c change) error {
		_, err := tx.Exec(ctx, "INSERT INTO "+table+" VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET name = $2", m.AggregateID, c.(noted).Text)
		return err
	}}
}

func journalTable(name string) string { return "CREATE TABLE " + name + " (n serial, entry text)" }

// journal is a projection that records the order in which it receives events. It rejects a deposit of 13.
func journal(table string) eventstore.Projection[change] {
	return eventstore.Projection[change]{Name: table, Apply: func(ctx context.Context, tx pgx.Tx, m event.Meta, c change) error {
		if amount(c) == 13 {
			return pgx.ErrNoRows
		}
		_, err := tx.Exec(ctx, "INSERT INTO "+table+" (entry) VALUES ($1)", fmt.Sprint(m.AggregateID, m.Version))
		return err
	}}
}

func ordered(p eventstore.Projection[change]) eventstore.Projection[change] {
	p.Ordered = true
	return p
}

func (b *bank) rename(id eventstore.ID, name string) {
	b.t.Helper()
	_, _, err := b.Execute(b.ctx, nil, id, event.Meta{}, func(account) ([]change, error) { return []change{noted{name}}, nil })
	require.NoError(b.t, err)
}

func (b *bank) names(table string) string {
	return b.text("SELECT string_agg(key || '=' || name, ' ' ORDER BY key) FROM " + table)
}

func (b *bank) journal(table string) string {
	return b.text("SELECT string_agg(entry, ' ' ORDER BY n) FROM " + table)
}

func TestRebuildEqualsLiveTableWithUniqueIndex(t *testing.T) {
	b := newBank(t, namesTable("live"), namesTable("rebuilt"))
	b.rename(bob, "x")
	b.rename(bob, "y")
	b.rename(alice, "x")
	require.NoError(t, b.Rebuild(b.ctx, names("rebuilt")))
	require.NoError(t, b.consumer(names("live")).apply(b.outboxRecords()...))
	require.Equal(t, "alice=x bob=y", b.names("live"))
	require.Equal(t, b.names("live"), b.names("rebuilt"))
}

func TestEventFollowsTheEventsThatItsDecisionSaw(t *testing.T) {
	b := newBank(t, journalTable("journal"))
	_, _, err := b.Execute(b.ctx, nil, alice, event.Meta{}, func(a account) ([]change, error) {
		b.deposits(bob, 1)
		return deposit(1)(a)
	})
	require.NoError(t, err)
	require.NoError(t, b.Rebuild(b.ctx, journal("journal")))
	require.Equal(t, "bob1 alice1", b.journal("journal"))
}

func TestRebuildRetriesEventsThatDependOnLaterOnes(t *testing.T) {
	for _, constraint := range []string{"", " DEFERRABLE INITIALLY DEFERRED"} {
		b := newBank(t, "CREATE TABLE names (key text PRIMARY KEY, name text UNIQUE"+constraint+")")
		eventstore.SetListSize(t, 2)
		carol, dave := eventstore.ID{Key: "carol"}, eventstore.ID{Key: "dave"}
		b.rename(bob, "x")
		b.rename(carol, "y")
		b.rename(dave, "z")
		b.rename(alice, "x") // needs bob's next event, which needs carol's, which needs dave's
		b.rename(bob, "y")
		b.rename(carol, "z")
		b.rename(dave, "w")
		require.NoError(t, b.Rebuild(b.ctx, names("names")))
		require.Equal(t, "alice=x bob=y carol=z dave=w", b.names("names"))

		for range 10 {
			b.rename(dave, "x")
		}
		b.rename(bob, "v")
		err := b.Rebuild(b.ctx, names("names"))
		require.ErrorContains(t, err, "all aggregates but 1 are up to date")
		require.ErrorContains(t, err, `aggregate "dave"`)
		require.Equal(t, "alice=x bob=v carol=z dave=w", b.names("names"))
	}
}

func TestRebuildReportsLostEvents(t *testing.T) {
	b := newBank(t, balancesTable("balances"))
	b.deposits(alice, 1, 2, 4)
	b.deposits(bob, 1, 2)
	b.exec("ALTER TABLE weir_events DISABLE TRIGGER ALL; DELETE FROM weir_events WHERE version = 2")
	err := b.Rebuild(b.ctx, balances("balances"))
	require.ErrorContains(t, err, `aggregate "alice", version 2: event 2 is not in table`)
	require.ErrorContains(t, err, `aggregate "bob", version 2: event 2 is not in table`)
	require.Equal(t, "alice=1/1 bob=1/1", b.summary("balances"))
}

//weir:race
func TestOrderedProjectionKeepsTimeOrderAcrossPartitionsAndRebuilds(t *testing.T) {
	b, random := newBank(t, journalTable("live"), journalTable("rebuilt")), rand.New(rand.NewPCG(5, 6))
	eventstore.SetListSize(t, 37)
	var ids []eventstore.ID
	for i := range 12 {
		ids = append(ids, eventstore.ID{Key: string(rune('a' + i))})
	}
	var want string
	versions, partitions := map[eventstore.ID]int{}, make([][]record, 3)
	for n := range 300 {
		i := random.IntN(len(ids))
		b.deposits(ids[i], 1)
		versions[ids[i]]++
		want += fmt.Sprint(" ", ids[i].Key, versions[ids[i]])
		if r := b.outboxRecords(); n >= 100 { // the earlier records precede the projection
			partitions[i%3] = append(partitions[i%3], r...)
		}
	}

	p := ordered(journal("live"))
	var running sync.WaitGroup
	for i, records := range partitions {
		c := b.consumer(p)
		var err error
		c.claim, err = c.sink.Claim(b.ctx, stream.Log{Topic: "partitions", ID: "1", Partition: int32(i)})
		require.NoError(t, err)
		running.Go(func() {
			for batch := range slices.Chunk(records, 5+10*i) {
				for err := c.apply(batch...); err != nil; err = c.apply(batch...) { // a lock may time out on a loaded machine
					if !assert.ErrorContains(t, err, "lock") {
						return
					}
				}
			}
		})
	}
	running.Go(func() { assert.NoError(t, b.Rebuild(b.ctx, p)) })
	running.Wait()
	require.NoError(t, b.Rebuild(b.ctx, journal("rebuilt")))
	require.Equal(t, want[1:], b.journal("rebuilt"))
	require.Equal(t, want[1:], b.journal("live"))
}

func TestOrderedProjectionWaitsForNoRejectedEvent(t *testing.T) {
	b := newBank(t, journalTable("journal"))
	b.deposits(alice, 1, 13, 2)
	b.deposits(bob, 1)
	r, c := b.outboxRecords(), b.consumer(ordered(journal("journal")))
	require.NoError(t, c.apply(r[3]))
	require.NoError(t, c.apply(r[0]))
	for _, rejected := range []record{r[1], r[2], {}} {
		require.True(t, stream.IsPermanent(c.apply(rejected)))
	}
	require.Equal(t, "alice1 bob1", b.journal("journal"))
	require.Equal(t, map[string]int{"applied": 1, "filled": 1, "duplicate": 1}, b.counts("journal"))
}

// runAhead gives the first event of an aggregate the time of a clock that is ahead, and is set back afterwards.
func (b *bank) runAhead(id eventstore.ID, interval string) {
	require.NoError(b.t, b.Check(b.ctx))
	b.exec("INSERT INTO weir_aggregates VALUES ('account', '', $1, 0, now() + $2::text::interval)", id.Key, interval)
}

func TestOrderedProjectionEqualsItsRebuildAfterTheClockIsSetBack(t *testing.T) {
	b := newBank(t, journalTable("live"), journalTable("rebuilt"))
	c := b.consumer(ordered(journal("live")))
	b.runAhead(bob, "59 seconds")
	for _, id := range []eventstore.ID{bob, alice, bob} {
		b.deposits(id, 1)
		require.NoError(t, c.apply(b.outboxRecords()...))
	}
	require.NoError(t, b.Rebuild(b.ctx, ordered(journal("rebuilt"))))
	require.Equal(t, "bob1 alice1 bob2", b.journal("live"))
	require.Equal(t, "bob1 alice1 bob2", b.journal("rebuilt"))
}

func TestOrderedProjectionRejectsAnEventFromAClockThatWasSetFarBack(t *testing.T) {
	b := newBank(t, journalTable("journal"))
	c := b.consumer(ordered(journal("journal")))
	b.runAhead(bob, "1 year")
	b.deposits(bob, 1)
	require.NoError(t, c.apply(b.outboxRecords()...))
	b.deposits(alice, 1)
	require.ErrorContains(t, c.apply(b.outboxRecords()...), "call Rebuild without Ordered")
	require.Equal(t, "bob1", b.journal("journal"))
	require.NoError(t, b.Rebuild(b.ctx, journal("journal")))
	require.Equal(t, "bob1 alice1", b.journal("journal"))
}

func TestSerializableCommandsDoNotReadTheLatestEvent(t *testing.T) {
	b := newBank(t)
	b.deposits(bob, 1)
	tx := b.begin()
	_, err := tx.Exec(b.ctx, "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE")
	require.NoError(t, err)
	_, err = b.Append(b.ctx, tx, alice, 0, event.Meta{}, noted{})
	require.NoError(t, err)
	require.Equal(t, "0", b.text("SELECT count(*) FROM pg_locks WHERE mode = 'SIReadLock' AND relation = 'weir_events_by_time'::regclass"))
}

func TestRejectedClaimStaysRejectedWhenItsSeatIsVacated(t *testing.T) {
	for _, sameTime := range []bool{false, true} {
		b := newBank(t, namesTable("live"), namesTable("rebuilt"))
		b.rename(bob, "x")
		b.rename(alice, "x")
		b.rename(bob, "y")
		b.rename(eventstore.ID{Key: "carol"}, "x")
		b.exec("ALTER TABLE weir_events DISABLE TRIGGER ALL")
		b.exec(`UPDATE weir_events SET recorded_at = (SELECT recorded_at FROM weir_events WHERE key = 'alice')
			WHERE version = 2 AND $1`, sameTime)
		r, c := b.outboxRecords(), b.consumer(ordered(names("live")))
		require.ErrorContains(t, c.apply(r[1]), map[bool]string{false: "duplicate key", true: "has applied later events"}[sameTime])
		require.NoError(t, c.apply(r[2]))
		require.ErrorContains(t, c.apply(r[1]), "has applied later events")
		require.NoError(t, c.apply(r[3]))
		require.ErrorContains(t, b.Rebuild(b.ctx, ordered(names("rebuilt"))), "duplicate key")
		require.Equal(t, "bob=y carol=x", b.names("live"))
		require.Equal(t, "bob=y carol=x", b.names("rebuilt"))
	}
}

// Accounts claim a few names while the clock is set back, and records are delivered late and repeatedly.
func TestGeneratedConflictsHaveOneResult(t *testing.T) {
	seed := tier.Seed(t)
	b, random := newBank(t, namesTable("live"), namesTable("rebuilt")), rand.New(rand.NewPCG(seed, 0))
	c := b.consumer(ordered(names("live")))
	deliver := func(r record) {
		err := c.apply(r)
		require.True(t, err == nil || stream.IsPermanent(err), err)
	}
	var records []record
	want, held := map[string]string{}, map[string]bool{}
	for n := range 80 {
		key, name := fmt.Sprint(10+n/5+random.IntN(4)), fmt.Sprint(random.IntN(4+n/3))
		if want[key] == "" && !held[key] && random.IntN(4) == 0 {
			b.runAhead(eventstore.ID{Key: key}, fmt.Sprint(random.IntN(59), " seconds"))
		}
		b.rename(eventstore.ID{Key: key}, name)
		isTaken := want[key] != name && slices.Contains(slices.Collect(maps.Values(want)), name)
		held[key] = held[key] || isTaken
		if !held[key] {
			want[key] = name
		}
		records = append(records, b.outboxRecords()...)
		deliver(records[max(0, n-random.IntN(8))])
	}
	deliver(records[len(records)-1])
	if err := b.Rebuild(b.ctx, ordered(names("rebuilt"))); err != nil {
		require.ErrorContains(t, err, "duplicate key")
	}
	var rows []string
	for _, key := range slices.Sorted(maps.Keys(want)) {
		rows = append(rows, key+"="+want[key])
	}
	require.Equal(t, strings.Join(rows, " "), b.names("live"))
	require.Equal(t, b.names("live"), b.names("rebuilt"))
}

func TestOrderedProjectionListsOldEventsOnce(t *testing.T) {
	b := newBank(t, journalTable("journal"))
	b.deposits(alice, 1)
	b.deposits(bob, 1, 1)
	b.exec(`ALTER TABLE weir_events DISABLE TRIGGER ALL; UPDATE weir_events SET recorded_at = recorded_at - interval '1 hour'`)
	r, c := b.outboxRecords(), b.consumer(ordered(journal("journal")))
	require.NoError(t, c.apply(r[1]))
	b.exec("DELETE FROM weir_projections WHERE key = 'alice'") // if her event were listed again, it would be applied again
	require.NoError(t, c.apply(r[2]))
	require.Equal(t, "alice1 bob1 bob2", b.journal("journal"))
}

// Version c6150998 waits for no transaction, and leaves the row of the position 10 s behind the clock.
func TestOrderedProjectionContinuesFromAPositionThatLags(t *testing.T) {
	b := newBank(t, journalTable("journal"))
	for range 3 {
		b.deposits(alice, 1)
		b.deposits(bob, 1)
	}
	r := b.outboxRecords()
	require.NoError(t, b.consumer(journal("journal")).apply(r[1])) // as if alice's transaction were still open
	b.exec(`INSERT INTO weir_projections (projection, aggregate, tenant, key, version)
		SELECT 'journal', 'account', '', '', (extract(epoch FROM min(recorded_at)) - 10) * 1e6 FROM weir_events`)
	require.NoError(t, b.consumer(ordered(journal("journal"))).apply(r...))
	require.Equal(t, "bob1 alice1 alice2 bob2 alice3 bob3", b.journal("journal"))
}

func TestTablesOfEarlierReleaseWorkWithoutDDL(t *testing.T) {
	schema, err := os.ReadFile("testdata/schema-5542c78c.sql")
	require.NoError(t, err)
	pool := pgtest.Shared(t).Pool(t, string(schema), outbox.Schema, namesTable("live"), namesTable("rebuilt"), namesTable("ordered"), `
		INSERT INTO weir_aggregates VALUES ('account', '', 'bob', 1, '2020-01-01');
		INSERT INTO weir_events VALUES ('account', '', 'bob', 1, gen_random_uuid(), 'noted', 1,
			'{"type":"noted","Text":"x"}', '', '', '2020-01-01')`)
	require.NoError(t, postgres.Batch[string, change](newDB(pool), nil).Check(t.Context())) // creates weir_positions
	b := bankOn(t, pool, definition(), postgres.WithoutDDL())
	b.rename(bob, "y")
	b.rename(alice, "x")
	_, events, err := b.history(bob, 0)
	require.NoError(t, err)
	require.Equal(t, []change{noted{"x"}, noted{"y"}}, events)
	records := b.outboxRecords()
	require.NoError(t, b.consumer(names("live")).apply(records...))
	require.NoError(t, b.Rebuild(b.ctx, names("rebuilt")))

	usernames := names("ordered")
	usernames.Ordered = true
	require.Equal(t, []string{"CREATE INDEX CONCURRENTLY weir_events_by_time ON weir_events (aggregate, recorded_at);"},
		followAdvice(b, func() error { return b.Project(usernames).Check(b.ctx) }))
	require.NoError(t, b.consumer(usernames).apply(records[1]))
	for _, table := range []string{"live", "rebuilt", "ordered"} {
		require.Equal(t, "alice=x bob=y", b.names(table), table)
	}
}

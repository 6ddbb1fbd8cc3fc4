package postgres

import (
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/stream"
)

const (
	plainInbox  = "CREATE TABLE inbox (handler text, id text, UNIQUE (handler, id))"
	serialInbox = "CREATE TABLE inbox (n serial PRIMARY KEY, handler text, id text, UNIQUE (handler, id))"
	childInbox  = `CREATE TABLE child (UNIQUE (handler, id)) INHERITS (inbox);
		CREATE FUNCTION route() RETURNS trigger LANGUAGE plpgsql AS $$
			BEGIN IF new.id <> 'discarded' THEN INSERT INTO child VALUES (new.*); END IF; RETURN NULL; END $$;
		CREATE TRIGGER route BEFORE INSERT ON inbox FOR EACH ROW EXECUTE FUNCTION route()`
)

func inboxDB(pool *pgxpool.Pool) *DB {
	return New(pool, ProcessedEvents("inbox", EventColumns{Consumer: "handler", Event: "id", Tenant: "-", Aggregate: "-", Version: "-"}))
}

// onceByKey returns a sink whose event IDs are the records' keys.
func onceByKey(db *DB, consumer string) stream.Database[string, int64] {
	return Upsert(db, "views", toView, OnceRecord(consumer, func(r record) (EventID, error) { return EventID{Event: r.Key}, nil }))
}

func requireOnce(t *testing.T, db *DB, id string, want bool) {
	t.Helper()
	first, err := once(t.Context(), db, "c", EventID{Event: id})
	require.NoError(t, err)
	require.Equal(t, want, first, id)
}

func TestOnceReportsSequenceThatIsBehind(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, viewsTable, serialInbox, "INSERT INTO inbox SELECT g, 'other', g FROM generate_series(1, 99) g")
	db := inboxDB(pool)
	err := try(onceByKey(db, "c"), record{Key: "a"})
	require.ErrorContains(t, err, "SELECT setval")
	require.False(t, isPermanent(err))
	_, err = once(t.Context(), db, "c", EventID{Event: "a"})
	require.ErrorContains(t, err, "SELECT setval")
	require.False(t, isPermanent(classifyWriteError(err)), "a Batch sink would blame the record")
	applyRemedy(t, pool, err)
	requireOnce(t, db, "a", true)
	requireOnce(t, db, "a", false)
	write(t, onceByKey(db, "c"), record{Key: "a"}, record{Key: "b"})
	require.Equal(t, "b", one[string](t, pool, "SELECT string_agg(page, ',') FROM views"))
}

func TestOnceWithTriggerThatRedirectsRows(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, viewsTable, plainInbox, childInbox)
	for _, mode := range pgtest.QueryExecModes {
		db := inboxDB(pgtest.InMode(t, pool, mode))
		require.NoError(t, pgx.BeginFunc(t.Context(), db.pool, func(tx pgx.Tx) error {
			return pgx.BeginFunc(t.Context(), tx, func(savepoint pgx.Tx) error {
				for _, want := range []bool{true, false} {
					first, err := db.Once(t.Context(), savepoint, "c", EventID{Event: mode.String()})
					require.NoError(t, err)
					require.Equal(t, want, first)
				}
				return nil
			})
		}))
		requireOnce(t, db, mode.String(), false)
	}
	db := inboxDB(pool)
	requireOnce(t, db, "a", true)
	write(t, onceByKey(db, "c"), record{Key: "a"}, record{Key: "b"})
	requireOnce(t, db, "b", false)
	require.Equal(t, "b", one[string](t, pool, "SELECT string_agg(page, ',') FROM views"))
	_, err := once(t.Context(), db, "c", EventID{Event: "discarded"})
	require.ErrorContains(t, err, "has no row after its INSERT")
}

func TestOnceNoticesTriggerAddedLater(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, plainInbox)
	db := inboxDB(pool)
	requireOnce(t, db, "a", true)
	execute(t, pool, childInbox)
	_, err := once(t.Context(), db, "c", EventID{Event: "b"})
	require.ErrorContains(t, err, "retry the transaction")
	requireOnce(t, db, "b", true)
}

// The second transaction waits for the first, whose row it cannot see yet.
func TestOnceWithConcurrentDuplicate(t *testing.T) {
	for _, tables := range []string{plainInbox, serialInbox, plainInbox + ";" + childInbox} {
		pool := pgtest.Shared(t).Pool(t, tables)
		db := inboxDB(pool)
		tx, err := pool.Begin(t.Context())
		require.NoError(t, err)
		defer tx.Rollback(t.Context())
		first, err := db.Once(t.Context(), tx, "c", EventID{Event: "a"})
		require.NoError(t, err)
		require.True(t, first)
		ended := make(chan error, 1)
		go func() {
			var err error
			first, err = once(t.Context(), db, "c", EventID{Event: "a"})
			ended <- err
		}()
		require.Eventually(t, func() bool {
			return one[int](t, pool, "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'") > 0
		}, time.Minute, 5*time.Millisecond)
		require.NoError(t, tx.Commit(t.Context()))
		if err := <-ended; strings.Contains(tables, "TRIGGER") {
			require.ErrorContains(t, err, "a concurrent transaction")
			require.False(t, isPermanent(classifyWriteError(err)))
		} else {
			require.NoError(t, err)
		}
		require.False(t, first)
	}
}

func TestOnceRejectsIDThatTheColumnWouldChange(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, viewsTable, "CREATE DOMAIN short AS varchar(4); CREATE DOMAIN nested AS short")
	long := strings.Repeat("x", 63)
	for _, c := range []struct{ column, stored, changed string }{
		{"varchar(4)", "äbcd", "äbcd "}, {"nested", "abcd", "abcde"}, {"char(9)", "abcd", "abcd "}, {"name", long, long + "y"},
		{"bigint", "7", "007"}, {"numeric(9,0)", "2", "1.5"}, {"numeric(9,1)", "-0.5", "-0.51"}, {"numeric(9,-1)", "20", "21"},
	} {
		execute(t, pool, "DROP TABLE IF EXISTS inbox", "CREATE TABLE inbox (handler text, id "+c.column+", UNIQUE (handler, id))")
		db := inboxDB(pool)
		requireOnce(t, db, c.stored, true)
		_, direct := once(t.Context(), db, "c", EventID{Event: c.changed})
		for _, err := range []error{direct, try(onceByKey(db, "c"), record{Key: c.changed})} {
			require.ErrorContains(t, err, "cannot store event ID", c.column)
			require.True(t, isPermanent(err))
		}
		execute(t, pool, "ALTER TABLE inbox ALTER id TYPE text")
		requireOnce(t, db, c.changed, true)
	}
}

func TestConsumerThatDoesNotFitIsNotBlamedOnRecords(t *testing.T) {
	for _, column := range []string{"varchar(4)", "handlers"} {
		pool := pgtest.Shared(t).Pool(t, viewsTable, "CREATE TYPE handlers AS ENUM ('other')",
			"CREATE TABLE inbox (handler "+column+", id text, UNIQUE (handler, id))")
		db := inboxDB(pool)
		_, err := once(t.Context(), db, "billing", EventID{Event: "a"})
		require.ErrorContains(t, err, `cannot store consumer name "billing"`)
		require.False(t, isPermanent(classifyWriteError(err)))
		err = onceByKey(db, "billing").Check(t.Context())
		require.ErrorContains(t, err, `cannot store consumer name "billing"`)
		require.True(t, isPermanent(err))
		applyRemedy(t, pool, err)
		write(t, onceByKey(db, "billing"), record{Key: "a"})
	}
}

func TestInboxConstraintIsBlamedOnRecordOnlyIfItCausedIt(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, viewsTable, "CREATE DOMAIN known AS text CHECK (VALUE <> 'c')",
		"CREATE TABLE handlers (name text PRIMARY KEY)")
	for columns, blamed := range map[string]bool{
		"handler text CHECK (handler <> 'c'), id text":                  false,
		"handler text REFERENCES handlers, id text":                     false,
		"handler known, id text":                                        false,
		"handler text, id text, site text NOT NULL DEFAULT lower(NULL)": false,
		"handler text, id text CHECK (id <> 'a')":                       true,
	} {
		execute(t, pool, "DROP TABLE IF EXISTS inbox", "CREATE TABLE inbox ("+columns+", UNIQUE (handler, id))")
		db := inboxDB(pool)
		_, direct := once(t.Context(), db, "c", EventID{Event: "a"})
		for _, err := range []error{classifyWriteError(direct), try(onceByKey(db, "c"), record{Key: "a"})} {
			require.ErrorContains(t, err, "violates")
			require.Equal(t, blamed, isPermanent(err), "%s: %v", columns, err)
		}
	}
}

func TestInboxFaultsAreFoundAtStartup(t *testing.T) {
	for want, change := range map[string]string{
		"no INSERT policy": "ALTER TABLE inbox ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON inbox FOR SELECT USING (true)",
		"rewrites INSERT":  "CREATE RULE r AS ON INSERT TO inbox DO INSTEAD NOTHING",
		"is exhausted":     "ALTER SEQUENCE inbox_n_seq AS bigint; SELECT setval('inbox_n_seq', 2147483647)",
	} {
		pool := pgtest.Shared(t).Pool(t, viewsTable, serialInbox, change, "GRANT ALL ON views, inbox, inbox_n_seq TO public")
		sink := onceByKey(inboxDB(asClerk(t, pool)), "c")
		err := sink.Check(t.Context())
		require.ErrorContains(t, err, want)
		applyRemedy(t, pool, err)
		write(t, sink, record{Key: "a"})
	}
}

package participant

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/postgres"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/stream"
)

const deadline = 3 * time.Minute

// The ledger has no unique key, so a command that takes effect twice leaves two rows.
const ledger = "CREATE TABLE ledger (seq serial, step text, entry text)"

type function = func(context.Context, pgx.Tx) ([]byte, error)

func do(id string) saga.Command { return saga.Command{Key: "order", ID: id, Attempt: 1} }

func undo(id string) saga.Command {
	return saga.Command{Key: "order", ID: id + ":undo", Undoes: id, Attempt: 1, Retriable: true}
}

// write returns a function that adds an entry to the ledger, and then returns the entry and err.
func write(step, entry string, err error) function {
	return func(ctx context.Context, tx pgx.Tx) ([]byte, error) {
		if _, err := tx.Exec(ctx, "INSERT INTO ledger (step, entry) VALUES ($1, $2)", step, entry); err != nil {
			return nil, err
		}
		return []byte(entry), err
	}
}

func query[T any](t *testing.T, pool *pgxpool.Pool, sql string, args ...any) (v T) {
	t.Helper()
	require.NoError(t, pool.QueryRow(t.Context(), sql, args...).Scan(&v))
	return v
}

func exec(t *testing.T, pool *pgxpool.Pool, sql string) {
	t.Helper()
	_, err := pool.Exec(t.Context(), sql)
	require.NoError(t, err)
}

func entries(t *testing.T, pool *pgxpool.Pool, step string) string {
	t.Helper()
	return query[string](t, pool, "SELECT coalesce(string_agg(entry, ' ' ORDER BY seq), '') FROM ledger WHERE step = $1", step)
}

func outcome(data []byte, err error) string {
	switch {
	case flow.IsPermanent(err):
		return "refused: " + err.Error()
	case err != nil:
		return "failed"
	}
	return "done: " + string(data)
}

func newParticipant(pool *pgxpool.Pool, opts ...postgres.ParticipantOption) *postgres.Participant {
	return postgres.NewParticipant(postgres.New(pool, postgres.IdleTimeout(deadline)), opts...)
}

// untilAnswered repeats a command after failures, as a saga does.
func untilAnswered(ctx context.Context, p *postgres.Participant, cmd saga.Command, f function) string {
	ctx, cancel := context.WithTimeout(ctx, deadline)
	defer cancel()
	for {
		data, err := p.Once(ctx, cmd, f)
		if got := outcome(data, err); got != "failed" {
			return got
		} else if ctx.Err() != nil {
			return err.Error()
		}
	}
}

func TestOnceAnswersSequencesOfCommands(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, ledger)
	refusal, failure := stream.Permanent(errors.New("no\x00\xff")), errors.New("unavailable")
	const refused, blocked = "refused: no\x00\xff", "refused: the command was undone before it ran"
	const undone = "refused: the command has been undone"
	retriable := func(id string) saga.Command { return saga.Command{ID: id, Retriable: true} }
	const earlier = "refused: the step was done by an earlier run of this saga, which started at STARTED; " +
		"if that run has completed, skip; otherwise undo the step by hand, then skip"
	started := time.Now().UTC().Truncate(time.Millisecond)
	// ofRun returns the commands of a saga with a Retain of one hour that starts after a delay.
	ofRun := func(delay time.Duration, command func(string) saga.Command) func(string) saga.Command {
		return func(id string) saga.Command {
			c := command(id)
			c.Started, c.Forgotten = started.Add(delay), started.Add(delay-time.Hour)
			return c
		}
	}
	first, restored, repeated := time.Duration(0), time.Hour-time.Millisecond, time.Hour
	type call struct {
		command func(string) saga.Command
		err     error
		want    string
	}
	for name, c := range map[string]struct {
		calls  []call // the nth call writes the entry n
		ledger string
	}{
		"repeated Do":        {[]call{{do, nil, "done: 0"}, {do, nil, "done: 0"}, {do, refusal, "done: 0"}}, "0"},
		"refusal is final":   {[]call{{do, refusal, refused}, {do, nil, refused}, {undo, nil, "done: "}, {do, nil, refused}}, ""},
		"failure is not":     {[]call{{do, failure, "failed"}, {do, nil, "done: 1"}}, "1"},
		"repeated Undo":      {[]call{{do, nil, "done: 0"}, {undo, nil, "done: 1"}, {undo, nil, "done: 1"}}, "0 1"},
		"Do after its Undo":  {[]call{{do, nil, "done: 0"}, {undo, nil, "done: 1"}, {do, nil, undone}, {undo, nil, "done: 1"}}, "0 1"},
		"retried after Undo": {[]call{{do, nil, "done: 0"}, {undo, nil, "done: 1"}, {retriable, nil, undone}, {do, nil, undone}}, "0 1"},
		"Undo first":         {[]call{{undo, nil, "done: "}, {do, nil, blocked}, {undo, nil, "done: "}, {do, nil, blocked}}, ""},
		"Undo after failure": {[]call{{do, failure, "failed"}, {undo, nil, "done: "}, {do, nil, blocked}}, ""},
		"refused Undo":       {[]call{{do, nil, "done: 0"}, {undo, refusal, refused}, {undo, failure, "failed"}, {undo, nil, "done: 3"}}, "0 3"},
		"after the pivot":    {[]call{{retriable, refusal, refused}, {retriable, nil, "done: 1"}, {retriable, nil, "done: 1"}}, "1"},

		"Undo of a later run": {[]call{
			{ofRun(first, do), nil, "done: 0"}, {ofRun(repeated, do), nil, "done: 0"}, {ofRun(repeated, undo), nil, earlier},
		}, "0"},
		"Undo after a restore": {[]call{
			{ofRun(first, do), nil, "done: 0"}, {ofRun(restored, undo), nil, "done: 1"}, {ofRun(repeated, undo), nil, "done: 1"},
		}, "0 1"},
		"Do without a start time": {[]call{{do, nil, "done: 0"}, {ofRun(repeated, undo), nil, "done: 1"}}, "0 1"},
	} {
		t.Run(name, func(t *testing.T) {
			for n, call := range c.calls {
				// A new participant for each call shows that the results are in the database.
				data, err := newParticipant(pool).Once(t.Context(), call.command(name), write(name, fmt.Sprint(n), call.err))
				want := strings.Replace(call.want, "STARTED", started.Format(time.RFC3339Nano), 1)
				require.Equal(t, want, outcome(data, err), "call %d: %v", n, err)
			}
			require.Equal(t, c.ledger, entries(t, pool, name))
		})
	}
}

func TestOnceStoresDataUnchanged(t *testing.T) {
	p := newParticipant(pgtest.Shared(t).Pool(t), postgres.CommandsTable(`public."my; 100%d results"`))
	for n, want := range [][]byte{nil, {}, {0, 0xff, '\\', '\''}} {
		for _, returned := range [][]byte{want, []byte("second call")} {
			data, err := p.Once(t.Context(), do(fmt.Sprint("'", n)), func(context.Context, pgx.Tx) ([]byte, error) { return returned, nil })
			require.NoError(t, err)
			require.Equal(t, want, data)
		}
	}
}

func TestFaultyFunctionStoresNothing(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, ledger, "CREATE TABLE deferred (n int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
	p := newParticipant(pool)
	for message, fault := range map[string]func(context.Context, pgx.Tx) error{
		"panicked: bug":   func(context.Context, pgx.Tx) error { panic("bug") },
		"must not commit": func(ctx context.Context, tx pgx.Tx) error { return tx.Commit(ctx) },
		"or roll back":    func(ctx context.Context, tx pgx.Tx) error { return tx.Rollback(ctx) },
		"the transaction": func(ctx context.Context, tx pgx.Tx) error {
			_ = tx.Commit(ctx)
			return stream.Permanent(errors.New("no"))
		},
		"is aborted": func(ctx context.Context, tx pgx.Tx) error { _, _ = tx.Exec(ctx, "SELECT 1/0"); return nil },
		"duplicate key": func(ctx context.Context, tx pgx.Tx) error {
			_, err := tx.Exec(ctx, "INSERT INTO deferred VALUES (1), (1)")
			return err
		},
	} {
		_, err := p.Once(t.Context(), do(message), func(ctx context.Context, tx pgx.Tx) ([]byte, error) {
			_, err := write(message, "faulty", nil)(ctx, tx)
			require.NoError(t, err)
			return nil, fault(ctx, tx)
		})
		require.ErrorContains(t, err, message)
		require.False(t, flow.IsPermanent(err), err)
		require.Equal(t, "done: good", outcome(p.Once(t.Context(), do(message), write(message, "good", nil))))
		require.Equal(t, "good", entries(t, pool, message))
	}
}

func TestRefusalAfterFailedStatementIsStored(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, ledger)
	p := newParticipant(pool)
	first := outcome(p.Once(t.Context(), do("a"), func(ctx context.Context, tx pgx.Tx) ([]byte, error) {
		_, err := tx.Exec(ctx, "SELECT 1/0")
		return nil, stream.Permanent(err)
	}))
	require.Contains(t, first, "refused: ERROR: division by zero")
	require.Equal(t, first, outcome(p.Once(t.Context(), do("a"), write("a", "late", nil))))
}

func TestDeadlockIsRetriedWithinLimit(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, ledger)
	for conflicts, want := range map[int]string{4: "done: entry", 5: "failed"} {
		step, calls := fmt.Sprint(conflicts), 0
		require.Equal(t, want, outcome(newParticipant(pool).Once(t.Context(), do(step), func(ctx context.Context, tx pgx.Tx) ([]byte, error) {
			data, err := write(step, "entry", nil)(ctx, tx)
			if calls++; calls <= conflicts {
				_, err = tx.Exec(ctx, "DO $$ BEGIN RAISE deadlock_detected; END $$")
			}
			return data, err
		})))
	}
	require.Equal(t, "entry", entries(t, pool, "4"))
	require.Empty(t, entries(t, pool, "5"))
}

// A saga does not undo a refused step, so a fault of the participant's own table must never look like a refusal.
func TestFaultsOfTheTableAreNotRefusals(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, ledger)
	for message, p := range map[string]*postgres.Participant{
		`CREATE TABLE "weir_saga_results"`:    postgres.NewParticipant(postgres.New(pool, postgres.WithoutDDL())),
		"another name with postgres.Commands": newParticipant(pool, postgres.CommandsTable("ledger")),
		"must be positive":                    newParticipant(pool, postgres.CommandRetention(0)),
	} {
		require.ErrorContains(t, p.Check(t.Context()), message)
		_, err := p.Once(t.Context(), do("a"), write("a", "entry", nil))
		require.ErrorContains(t, err, message)
		require.False(t, flow.IsPermanent(err), err)
	}
	require.Equal(t, "failed", outcome(newParticipant(pool).Once(t.Context(), saga.Command{}, write("a", "entry", nil))))
	require.Empty(t, entries(t, pool, "a"))
}

func TestExpiredResultsAreDeletedButNeverGuessed(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, ledger)
	day, p := 24*time.Hour, newParticipant(pool)
	old := func(cmd saga.Command) saga.Command { cmd.Started = time.Now().Add(-91 * day); return cmd }
	for _, step := range []string{"expired", "kept"} {
		require.Equal(t, "done: do", outcome(p.Once(t.Context(), do(step), write(step, "do", nil))))
	}
	require.Equal(t, 90, query[int](t, pool, "SELECT round(extract(epoch FROM min(expires_at) - now()) / 86400)::int FROM weir_saga_results"))
	exec(t, pool, "UPDATE weir_saga_results SET expires_at = now() - interval '2 hours' WHERE id = 'expired'")
	for range 100 {
		require.Equal(t, "done: do", outcome(p.Once(t.Context(), do("kept"), write("kept", "again", nil))))
	}
	require.Equal(t, []string{"kept"}, query[[]string](t, pool, "SELECT array_agg(id) FROM weir_saga_results"))

	for _, cmd := range []saga.Command{old(do("expired")), old(undo("expired"))} {
		_, err := p.Once(t.Context(), cmd, write("expired", "again", nil))
		require.ErrorContains(t, err, "its result may have been deleted")
		require.False(t, flow.IsPermanent(err), err)
	}
	require.Equal(t, "do", entries(t, pool, "expired"))
	require.Equal(t, "done: undo", outcome(p.Once(t.Context(), old(undo("kept")), write("kept", "undo", nil))))
}

func TestUndoWaitsForDoInProgress(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, ledger)
	p := newParticipant(pool)
	for want, doErr := range map[string]error{"do undo": nil, "": errors.New("unavailable")} {
		step, undone := "step "+want, make(chan string, 1)
		_, _ = p.Once(t.Context(), do(step), func(ctx context.Context, tx pgx.Tx) ([]byte, error) {
			go func() { undone <- untilAnswered(t.Context(), p, undo(step), write(step, "undo", nil)) }()
			kafkatest.Eventually(t, deadline, func() error {
				return pool.QueryRow(ctx, "SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'").Scan()
			})
			return write(step, "do", doErr)(ctx, tx)
		})
		require.Contains(t, <-undone, "done")
		untilAnswered(t.Context(), p, do(step), write(step, "late", nil))
		require.Equal(t, want, entries(t, pool, step))
	}
}

func TestPausedDoDoesNotBlockUndo(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, ledger)
	paused, undone := postgres.NewParticipant(postgres.New(pool, postgres.IdleTimeout(200*time.Millisecond))), ""
	got := untilAnswered(t.Context(), paused, do("a"), func(ctx context.Context, tx pgx.Tx) ([]byte, error) {
		data, err := write("a", "do", nil)(ctx, tx)
		undone = untilAnswered(ctx, newParticipant(pool), undo("a"), write("a", "undo", nil))
		return data, err
	})
	require.Equal(t, "done: ", undone)
	require.Equal(t, "refused: the command was undone before it ran", got)
	require.Empty(t, entries(t, pool, "a"))
}

func TestConcurrentDoAndUndoLeaveNoEffect(t *testing.T) {
	for _, isolation := range []string{"read committed", "serializable"} {
		t.Run(isolation, func(t *testing.T) {
			config := pgtest.Shared(t).Pool(t, ledger).Config()
			config.MaxConns, config.ConnConfig.RuntimeParams["default_transaction_isolation"] = 6, isolation
			pool, err := pgxpool.NewWithConfig(t.Context(), config)
			require.NoError(t, err)
			defer pool.Close()
			random, instances := rand.New(rand.NewPCG(1, 2)), []*postgres.Participant{newParticipant(pool), newParticipant(pool)}
			for n := range 60 {
				step := fmt.Sprint(n)
				var calls sync.WaitGroup
				var results [6]string // three attempts of the Do, then three of the Undo
				for _, i := range random.Perm(len(results)) {
					cmd, entry := do(step), "do"
					if i >= 3 {
						cmd, entry = undo(step), "undo"
					}
					calls.Go(func() { results[i] = untilAnswered(t.Context(), instances[i%2], cmd, write(step, entry, nil)) })
				}
				calls.Wait()
				slices.Sort(results[:3])
				late := strings.Count(strings.Join(results[1:3], ";"), "refused") // attempts of a successful Do that followed the Undo
				want := map[string]string{
					"do undo": strings.Repeat("done: do;", 3-late) + strings.Repeat("refused: the command has been undone;", late) +
						strings.Repeat("done: undo;", 3),
					"": strings.Repeat("refused: the command was undone before it ran;", 3) + strings.Repeat("done: ;", 3),
				}
				require.Equal(t, want[entries(t, pool, step)], strings.Join(results[:], ";")+";", "ledger: %s", entries(t, pool, step))
			}
		})
	}
}

func TestResultTooLargeForReplyIsNotCommitted(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, ledger)
	p := newParticipant(pool)
	_, err := p.Once(t.Context(), do("a"), write("a", strings.Repeat("x", 512<<10+1), nil))
	require.ErrorContains(t, err, "a reply holds at most 524288")
	require.Equal(t, "done: small", outcome(p.Once(t.Context(), do("a"), write("a", "small", nil))))
	require.Equal(t, "small", entries(t, pool, "a"))
}

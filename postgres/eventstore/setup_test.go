package eventstore_test

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/postgres"
	"github.com/weirstream/weir/postgres/eventstore"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/postgres/outbox"
)

// followAdvice runs the SQL that follows the first line of each error of check, until there is none. It returns that SQL.
func followAdvice(admin *bank, check func() error) (advice []string) {
	for err := check(); err != nil; err = check() {
		_, sql, found := strings.Cut(err.Error(), ":\n")
		require.True(admin.t, found && len(advice) < 20, err)
		admin.exec(sql)
		advice = append(advice, sql)
	}
	return advice
}

func TestWithoutDDLErrorsContainTheMissingTables(t *testing.T) {
	b := bankOn(t, pgtest.Shared(t).Pool(t), withSnapshots(new(int)), postgres.WithoutDDL())
	require.Len(t, followAdvice(b, func() error { return b.Check(b.ctx) }), 5)
	b.exec(eventstore.Schema + outbox.Schema + eventstore.Schema)
	b.deposits(alice, 1)
}

func TestEachRoleNeedsOnlyItsDocumentedPrivileges(t *testing.T) {
	admin := newBank(t, eventstore.Schema, outbox.Schema, balancesTable("balances"))
	admin.consumer(balances("balances")) // creates weir_positions
	admin.exec("GRANT ALL ON balances, weir_positions TO PUBLIC")
	for _, role := range []struct {
		name, want string
		use        func(b *bank) error
	}{
		{"writer", "SELECT, INSERT ON weir_events; SELECT, INSERT, UPDATE ON weir_aggregates; SELECT, INSERT ON weir_commands; " +
			"INSERT ON weir_outbox; SELECT ON weir_relays; SELECT, INSERT, UPDATE ON weir_snapshots;", func(b *bank) error {
			_, err := b.Append(b.ctx, nil, alice, 0, command(1), noted{}, noted{}, noted{}, noted{}, noted{})
			return err
		}},
		{"reader", "SELECT ON weir_events; SELECT ON weir_snapshots;", func(b *bank) error {
			_, _, err := b.Load(b.ctx, alice, latest)
			return err
		}},
		{"history_reader", "SELECT ON weir_events;", func(b *bank) error { _, _, err := b.history(alice, 0); return err }},
		{"projector", "SELECT ON weir_events; SELECT, INSERT, UPDATE ON weir_projections;", func(b *bank) error {
			if err := b.Project(balances("balances")).Check(b.ctx); err != nil {
				return err
			}
			return b.consumer(balances("balances")).apply(admin.outboxRecords()[0])
		}},
		{"rebuilder", "SELECT ON weir_events; SELECT, INSERT, UPDATE ON weir_projections; SELECT ON weir_aggregates;", func(b *bank) error {
			return b.Rebuild(b.ctx, balances("balances"))
		}},
		{"awaiter", "SELECT ON weir_projections;", func(b *bank) error { return b.Await(b.ctx, "balances", alice, 5) }},
	} {
		config := admin.pool.Config()
		user := role.name + "_" + config.ConnConfig.Database
		config.ConnConfig.User = user
		admin.exec("CREATE ROLE " + user + " LOGIN")
		b := bankOn(t, pgtest.Connect(t, config), withSnapshots(new(int)))
		grants := strings.Join(followAdvice(admin, func() error { return role.use(b) }), " ")
		require.Equal(t, role.want, strings.NewReplacer("GRANT ", "", ` TO "`+user+`"`, "", `"`, "").Replace(grants))
	}
}

func TestExistingTablesAreValidated(t *testing.T) {
	admin := newBank(t)
	for change, want := range map[string]string{
		"ALTER TABLE weir_events DROP causation":                         "table weir_events has no column causation",
		"ALTER TABLE weir_events ALTER payload TYPE text":                "wrong type in column payload",
		"ALTER TABLE weir_events DROP CONSTRAINT weir_events_pkey":       "no primary key on (aggregate, tenant, key, version)",
		"ALTER TABLE weir_commands ADD actor text NOT NULL":              "additional column, actor",
		"DROP TRIGGER weir_events_immutable ON weir_events":              "lacks the trigger",
		"ALTER TABLE weir_events DISABLE TRIGGER ALL":                    "is disabled",
		"DROP TABLE weir_commands; CREATE VIEW weir_commands AS SELECT ": "is not a table",
	} {
		admin.exec("DROP SCHEMA public CASCADE; CREATE SCHEMA public;" + eventstore.Schema + change)
		b := bankOn(t, admin.pool, definition())
		err := b.Check(b.ctx)
		require.ErrorContains(t, err, want)
		require.True(t, flow.IsPermanent(err))

		// In a Batch function, a permanent error would reject the record that the command came from.
		err = pgx.BeginFunc(b.ctx, b.pool, func(tx pgx.Tx) error {
			_, err := b.Append(b.ctx, tx, alice, 0, event.Meta{}, noted{})
			return err
		})
		require.ErrorContains(t, err, want)
		require.False(t, flow.IsPermanent(err))
		if strings.Contains(change, "TRIGGER") {
			require.Len(t, followAdvice(b, func() error { return b.Check(b.ctx) }), 1)
		}
	}
}

func TestInvalidDefinitionsAreReported(t *testing.T) {
	type aggregate = eventstore.Aggregate[account, change]
	db, ctx := postgres.New(nil), t.Context()
	for want, edit := range map[string]func(*aggregate){
		"Aggregate.Name": func(a *aggregate) { a.Name = "\xff" },
		"are required":   func(a *aggregate) { a.Apply = nil },
		"negative":       func(a *aggregate) { a.SnapshotEvery = -1 },
		"no cases":       func(a *aggregate) { a.Events = event.Union[change](nil) },
	} {
		a := definition()
		edit(&a)
		s := eventstore.New(db, a)
		_, _, executeErr := s.Execute(ctx, nil, alice, event.Meta{}, deposit(1))
		_, _, loadErr := s.Load(ctx, alice, latest)
		for _, err := range []error{s.Check(ctx), executeErr, loadErr, s.Rebuild(ctx, balances("b")), s.Project(balances("b")).Check(ctx)} {
			require.ErrorContains(t, err, want)
		}
	}
	require.ErrorContains(t, eventstore.New(nil, definition()).Check(ctx), "the DB is nil")
	require.ErrorContains(t, eventstore.New(db, definition()).Rebuild(ctx, eventstore.Projection[change]{Name: "b"}), "no Apply function")
	require.ErrorContains(t, eventstore.New(db, definition()).Project(balances("")).Check(ctx), "Projection.Name")

	type private struct{ balance int }
	require.ErrorContains(t, eventstore.New(db, eventstore.Aggregate[private, change]{
		Name: "a", Topic: "a", Events: changes, SnapshotEvery: 1, Apply: func(p private, _ change) private { return private{p.balance + 1} },
	}).Check(ctx), "encoding would lose data")
}

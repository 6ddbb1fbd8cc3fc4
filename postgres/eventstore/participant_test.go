package eventstore_test

import (
	"context"
	"errors"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/postgres"
	"github.com/weirstream/weir/postgres/eventstore"
	"github.com/weirstream/weir/stream"
)

// nextRelease returns a store on the same database whose deposits have schema version 2.
func (b *bank) nextRelease() *bank {
	a := definition()
	a.Events = event.Union(cases, event.ForType("deposited", func(old []byte) ([]byte, error) { return old, nil }))
	return bankOn(b.t, b.pool, a)
}

// charge runs a saga's command that withdraws one cent. mark converts the error of Execute.
func (b *bank) charge(id eventstore.ID, commandID string, mark func(error) error) error {
	_, err := postgres.NewParticipant(newDB(b.pool)).Once(b.ctx, saga.Command{ID: commandID},
		func(ctx context.Context, tx pgx.Tx) ([]byte, error) {
			if _, _, err := b.Execute(ctx, tx, id, event.Meta{}, withdraw(1)); err != nil {
				return nil, mark(err)
			}
			return nil, nil
		})
	return err
}

func TestPreviousReleaseWorksBesideOneWithAnUpcaster(t *testing.T) {
	previous := newBank(t)
	next := previous.nextRelease()
	previous.deposits(alice, 10)
	require.NoError(t, next.charge(alice, "1", stream.Permanent))
	require.NoError(t, previous.charge(alice, "2", stream.Permanent))

	next.deposits(alice, 10)
	require.ErrorContains(t, previous.charge(alice, "3", stream.Permanent), "cannot decode event 4")
	require.NoError(t, next.charge(alice, "3", stream.Permanent))
	a, _ := next.load(alice, latest)
	require.EqualValues(t, 17, a.Balance)
}

func TestUnusableEventsAreNotRefusals(t *testing.T) {
	type aggregate = eventstore.Aggregate[account, change]
	for want, edit := range map[string]func(*aggregate){
		"unknown event type": func(a *aggregate) { a.Events = event.Union(map[string]change{"withdrawn": withdrawn{}}) },
		"cannot encode":      func(a *aggregate) { a.Events = event.Union(map[string]change{"deposited": deposited{}}) },
		"Apply panicked":     func(a *aggregate) { a.Apply = func(account, change) account { panic("bug") } },
		"cannot upcast": func(a *aggregate) {
			a.Events = event.Union(cases, func([]byte) ([]byte, error) { return nil, stream.Permanent(errors.New("bug")) })
		},
	} {
		a, b := definition(), newBank(t)
		edit(&a)
		b.deposits(alice, 100)
		requireNoRefusal(bankOn(t, b.pool, a), want)
		require.NoError(t, b.charge(alice, "charge", stream.Permanent))
	}
	b := newBank(t)
	b.deposits(alice, 100)
	b.exec("UPDATE weir_aggregates SET version = 2")
	requireNoRefusal(b, "event 2 is not in table")

	require.True(t, stream.IsPermanent(b.charge(bob, "overdraft", stream.Permanent)), "an error of decide is a refusal")
}

func requireNoRefusal(b *bank, want string) {
	b.t.Helper()
	_, _, direct := b.Execute(b.ctx, nil, alice, event.Meta{}, withdraw(1)) // as in a saga.Call without a Participant
	for _, err := range []error{direct, b.charge(alice, "charge", stream.Identity[error]), b.charge(alice, "charge", stream.Permanent)} {
		require.ErrorContains(b.t, err, want)
		require.False(b.t, stream.IsPermanent(err), err)
	}
	require.Equal(b.t, "0", b.text("SELECT count(*) FROM weir_saga_results"))
}

func TestUndecodableEventRejectsTheRecordOfADatabaseSink(t *testing.T) {
	b := newBank(t, balancesTable("balances"))
	b.nextRelease().deposits(alice, 1)
	commands := postgres.Batch(newDB(b.pool), func(ctx context.Context, tx pgx.Tx, _ []record) error {
		_, _, err := b.Execute(ctx, tx, alice, event.Meta{}, deposit(1))
		return err
	})
	records, c := b.outboxRecords(), b.consumer(balances("balances"))
	for _, c.sink = range []stream.Database[string, change]{c.sink, commands} {
		err := c.apply(records...)
		require.ErrorContains(t, err, "cannot decode event 1")
		require.True(t, stream.IsPermanent(err), err)
	}
}

package eventstore_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/postgres/eventstore"
	"github.com/weirstream/weir/postgres/internal/pgtest"
)

func TestCheckRejectsIllegalTopicName(t *testing.T) {
	a := definition()
	a.Topic = "bad topic!"
	b := bankOn(t, pgtest.Shared(t).Pool(t), a)
	require.ErrorContains(t, b.Check(b.ctx), `Aggregate.Topic is "bad topic!"`)
}

func TestPanicOfApplyIsAnErrorThatNamesTheEvent(t *testing.T) {
	a := definition()
	a.Apply = func(s account, c change) account { return account{Balance: s.Balance / amount(c)} }
	b := bankOn(t, pgtest.Shared(t).Pool(t), a)
	_, _, err := b.Execute(b.ctx, nil, alice, event.Meta{}, deposit(0))
	require.ErrorContains(t, err, "Apply panicked on event 1")
	_, err = b.Append(b.ctx, nil, alice, 0, event.Meta{}, deposited{1}, deposited{0})
	require.NoError(t, err, "Execute has stored nothing")
	_, _, err = b.Load(b.ctx, alice, latest)
	require.ErrorContains(t, err, `account "alice": Aggregate.Apply panicked on event 2`)
}

func TestRebuildStopsIfProjectionLeavesRowsOpen(t *testing.T) {
	b := newBank(t)
	b.deposits(alice, 1)
	leak := func(ctx context.Context, tx pgx.Tx, _ event.Meta, _ change) error {
		_, err := tx.Query(ctx, "SELECT 1")
		return err
	}
	err := b.Rebuild(b.ctx, eventstore.Projection[change]{Name: "p", Apply: leak})
	require.ErrorContains(t, err, `aggregate "alice", version 1: the projection's Apply function returned with a query still running`)
	require.NoError(t, b.ctx.Err())
}

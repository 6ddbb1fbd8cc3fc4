package eventstore_test

import (
	"errors"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/postgres/eventstore"
)

func (b *bank) history(id eventstore.ID, after int64) (envelopes []event.Meta, events []change, err error) {
	err = b.History(b.ctx, id, after, func(m event.Meta, c change) error {
		require.Zero(b.t, b.pool.Stat().AcquiredConns())
		envelopes, events = append(envelopes, m), append(events, c)
		return nil
	})
	return envelopes, events, err
}

func TestHistoryReturnsEventsWithTheirEnvelopes(t *testing.T) {
	b, carol := newBank(t), eventstore.ID{Tenant: "acme", Key: "carol"}
	want := append(slices.Repeat([]change{deposited{1}}, 511), noted{"last"}) // two full pages
	_, err := b.Append(b.ctx, nil, carol, 0, event.Meta{ID: "open", Correlation: "c1"}, want...)
	require.NoError(t, err)
	published, err := event.Read(b.outboxRecords()[511].Headers)
	require.NoError(t, err)
	published.Type, published.Correlation, published.Causation = "noted", "c1", "open"
	b.deposits(eventstore.ID{Key: carol.Key}, 7)

	for _, after := range []int64{0, 300} {
		envelopes, events, err := b.history(carol, after)
		require.NoError(t, err)
		require.Equal(t, want[after:], events)
		require.Equal(t, published, envelopes[len(envelopes)-1])
	}
	for id, after := range map[eventstore.ID]int64{carol: math.MaxInt64, bob: 0} {
		_, events, err := b.history(id, after)
		require.NoError(t, err)
		require.Empty(t, events)
	}
}

func TestHistoryStopsAtAnError(t *testing.T) {
	b, stop := newBank(t), errors.New("stop")
	b.deposits(alice, 1, 2, 3)
	b.nextRelease().deposits(alice, 4)
	require.Same(t, stop, b.History(b.ctx, alice, 0, func(event.Meta, change) error { return stop }))
	require.ErrorIs(t, b.History(b.ctx, alice, 0, nil), eventstore.ErrInvalid)
	b.exec("ALTER TABLE weir_events DISABLE TRIGGER ALL; DELETE FROM weir_events WHERE version = 2")
	for after, want := range map[int64]string{-1: "not negative", 0: "event 2 is not in table", 2: "cannot decode event 4"} {
		_, _, err := b.history(alice, after)
		require.ErrorContains(t, err, want)
	}
}

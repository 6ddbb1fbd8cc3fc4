package saga_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/streamtest"
)

func TestStepThatMovesBehindPivotDoesNotPreventCompensation(t *testing.T) {
	mail := saga.Step[Order]{Name: "mail", Do: saga.Send(shipments, func(o Order) Order { return o })}
	before, after := newCheckout(), newCheckout()
	before.Steps, after.Steps = slices.Insert(before.Steps, 0, mail), append(after.Steps, mail)
	s := newShop(t, topologyOf(before))
	s.start("a", "e1")
	s.reply(s.command("shipments"), nil)
	s.reply(s.command("reserves"), nil)
	charge := s.command("charges")
	s.Restore(topologyOf(after))
	s.reply(charge, errDeclined)
	s.reply(s.command("releases"), nil)
	require.Equal(t, saga.Status[Order]{Data: pen, Phase: saga.Compensated, Reason: "step charge was refused: declined"}, s.status("a"))
}

func TestRenamedStepKeepsItsCommands(t *testing.T) {
	s := newShop(t, topologyOf(newCheckout()))
	s.start("a", "e1")
	reserve := s.command("reserves")
	checkout := newCheckout()
	checkout.Steps[0].Name, checkout.Steps[0].ID = "hold", "reserve"
	checkout.Steps[2].If = func(Order) bool { return false }
	s.Restore(topologyOf(checkout))
	s.reply(reserve, nil)
	s.reply(s.command("charges"), errDeclined)
	require.Equal(t, "hold", s.status("a").Step)
	undo := s.command("releases")
	require.Equal(t, reserve.ID, undo.Undoes)

	s.Restore(topologyOf(newCheckout()))
	s.reply(undo, nil)
	require.Equal(t, saga.Compensated, s.status("a").Phase)
}

func TestRetiredStepIsUndoneOnlyWhereItRan(t *testing.T) {
	s := newShop(t, topologyOf(newCheckout()))
	s.start("old", "e1")
	reserve := s.command("reserves")
	retired := newCheckout()
	retired.Steps[0].If = func(Order) bool { return false }
	s.Restore(topologyOf(retired))
	s.reply(reserve, nil)
	s.reply(s.command("charges"), errDeclined)
	require.Equal(t, reserve.ID, s.command("releases").Undoes)

	s.start("new", "e1")
	charge := s.command("charges")
	removed := newCheckout()
	removed.Steps = removed.Steps[1:]
	s.Restore(topologyOf(removed))
	s.reply(charge, errDeclined)
	require.Equal(t, saga.Compensated, s.status("new").Phase)
}

func TestConditionIsEvaluatedOnceWithCurrentData(t *testing.T) {
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		checkout := withAttempts(1)
		checkout.Steps[0].If = func(o Order) bool { return o.Receipt != "" } // true only after the charge
		checkout.Steps[1].If = func(o Order) bool { return o.Cents > 0 }
		checkout.Steps[2].If = func(o Order) bool { return o.Receipt != "" || o.Cents == 0 }
		s := newShop(t, topologyOf(checkout), vary)
		s.start("paid", "e1")
		s.reply(s.command("charges"), nil)
		s.reply(s.command("shipments"), nil)
		require.Equal(t, saga.Completed, s.status("paid").Phase)

		s.Send(orders, "free", Order{Item: "pen"}, noon)
		require.True(t, s.command("shipments").Retriable, "an omitted pivot is passed")
		require.Empty(t, s.commands("reserves"))
		require.Empty(t, s.commands("charges"))
	})
}

func TestPanickingConditionAffectsOneSagaUntilRetry(t *testing.T) {
	broken := true
	checkout := newCheckout()
	checkout.Steps[0].If = func(Order) bool {
		if broken {
			panic(errors.New("boom"))
		}
		return false
	}
	s := newShop(t, topologyOf(checkout))
	s.start("a", "e1")
	require.Regexp(t, `step reserve .* panic at changed_definition_test.go:\d+: boom`, s.status("a").Reason)
	broken = false
	s.request("a", "retry")
	require.Equal(t, saga.Status[Order]{Data: pen, Phase: saga.Running, Step: "charge", Attempt: 1}, s.status("a"))
}

func TestSendThatBecomesCallKeepsDataOfOpenReply(t *testing.T) {
	for _, keepsApply := range []bool{true, false} {
		s := newShop(t, topologyOf(newCheckout()))
		s.start("a", "e1")
		s.reply(s.command("reserves"), nil)
		charge, checkout := s.command("charges"), newCheckout()
		checkout.Steps[1].Do = saga.Call(func(context.Context, saga.Command, Order) (Order, error) { panic("charged twice") })
		withApply := topologyOf(checkout)
		if keepsApply {
			s.Restore(withApply)
			s.reply(charge, nil)
		} else {
			checkout.Steps[1].Apply = nil
			s.Restore(topologyOf(checkout))
			s.reply(charge, nil)
			s.request("a", "retry")
			require.Contains(t, s.status("a").Reason, "the action is no longer a Send")
			s.Restore(withApply)
			s.request("a", "retry")
		}
		require.Equal(t, saga.Status[Order]{Data: Order{"pen", 250, "r-7"}, Phase: saga.Running, Step: "ship", Attempt: 1}, s.status("a"))
		require.Zero(t, s.rows(".signals"))
	}
}

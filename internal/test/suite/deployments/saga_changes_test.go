package deployments

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// plan returns the output of streamrun plan, with the savepoint from if that is not empty.
func (a *agency) plan(r release, from string) string {
	var out strings.Builder
	job := a.job(r)
	job.Out = &out
	if err := changeplan.Run(a.t.Context(), job, changeplan.Options{From: from}); err != nil {
		require.ErrorAs(a.t, err, new(command.Exit))
	}
	return out.String()
}

func retired(s step) step {
	s.If = func(int64) bool { return false }
	return s
}

// withOpenTrips runs a test with two trips that have booked a flight and wait for their hotel.
func withOpenTrips(t *testing.T, test func(t *testing.T, a *agency)) {
	simulateAgency(t, func(t *testing.T, a *agency) {
		a.start(travel)
		a.send(tripTopic, 0, "ann=1", "bob=1")
		a.serve("hotel")
		test(t, a)
	})
}

func TestRenamedStepIsRefusedUntilItKeepsItsID(t *testing.T) {
	withOpenTrips(t, func(t *testing.T, a *agency) {
		plane := undoableStep("plane")
		renamed, saved := travelWith(mail, plane, hotel, pay, ticket), a.savepoint(travel)
		const problem = `saga booking no longer has step flight, which 2 open sagas, such as key "ann", have reached`
		for _, from := range []string{"", saved} {
			out := a.plan(renamed, from)
			require.Contains(t, out, "Verdict: refused")
			require.Contains(t, out, problem)
			require.Contains(t, out, `set its ID to "flight"`)
		}
		a.refused(renamed, deploy.Options{}, problem)
		require.Contains(t, a.plan(travelWith(mail, flight, pay, ticket), ""), "no longer has step hotel", "the current step")
		require.NoError(t, restore.Run(t.Context(), a.job(renamed), restore.Options{Savepoint: saved}))
		require.Contains(t, a.log.String(), "Sagas will become stuck: "+problem)

		plane.ID = "flight"
		renamed = travelWith(mail, plane, hotel, pay, ticket)
		require.Contains(t, a.plan(renamed, ""), "Verdict: rolling")
		require.Contains(t, a.plan(renamed, saved), "Verdict: needs restore")
		a.start(renamed)
		a.cancel("ann")
		a.serve()
		a.hasRows(phaseTopic, "ann=compensated", "bob=completed")
		require.Contains(t, a.commandsOf("ann"), "flight:undo")
	})
}

func TestRetiredStepCanBeRemovedWhenItsSagasHaveEnded(t *testing.T) {
	withOpenTrips(t, func(t *testing.T, a *agency) {
		retiring, removed := travelWith(mail, retired(flight), hotel, pay, ticket), travelWith(mail, hotel, pay, ticket)
		require.Contains(t, a.plan(retiring, ""), "Verdict: rolling")
		a.start(retiring)
		a.refused(removed, deploy.Options{}, "no longer has step flight")
		a.send(tripTopic, 0, "cat=1")
		a.serve()
		a.send(tripTopic, 0, "dan=1")
		a.serve("hotel")

		require.Contains(t, a.plan(removed, ""), "Verdict: rolling")
		a.deploy(removed)
		a.serve()
		a.hasRows(phaseTopic, "ann=completed", "bob=completed", "cat=completed", "dan=completed")
		require.Equal(t, []string{"mail", "hotel", "pay", "ticket"}, a.commandsOf("dan"))
	})
}

func TestUndoableStepMovesBehindPivotWhenItsSagasHavePassedIt(t *testing.T) {
	withOpenTrips(t, func(t *testing.T, a *agency) {
		out := a.plan(travelWith(flight, hotel, pay, mail, ticket), "")
		require.Contains(t, out, "Verdict: rolling", "mail has no Undo")
		require.Contains(t, out, "step mail is now the pivot or follows it")
		require.NotContains(t, a.plan(travel, ""), "Warnings")
		moved := travelWith(mail, hotel, pay, plainStep("flight"), ticket)
		const problem = "saga booking cannot undo step flight, which is now the pivot or follows it"
		a.refused(moved, deploy.Options{}, problem)
		require.Contains(t, a.plan(travelWith(mail, retired(flight), hotel, pay, plainStep("late-flight"), ticket), ""), "Verdict: rolling")
		a.serve("pay")
		a.refused(moved, deploy.Options{}, problem)
		a.serve("ticket")
		require.Contains(t, a.plan(moved, ""), "Verdict: stop first")
		a.deploy(moved)
		a.serve()
		a.hasRows(phaseTopic, "ann=completed", "bob=completed")
	})
}

func TestUndoneStepNoLongerBlocksItsRemoval(t *testing.T) {
	withOpenTrips(t, func(t *testing.T, a *agency) {
		removed := travelWith(mail, flight, pay, ticket)
		a.cancel("ann")
		a.cancel("bob")
		a.serve("hotel:undo")
		a.refused(removed, deploy.Options{}, "no longer has step hotel")
		a.serve("flight:undo")
		a.deploy(removed)
		a.serve()
		a.hasRows(phaseTopic, "ann=compensated", "bob=compensated")
	})
}

func TestRemovalOfOpenParallelStepIsRefused(t *testing.T) {
	simulateAgency(t, func(t *testing.T, a *agency) {
		news := plainStep("news")
		news.Parallel = true
		a.start(travelWith(mail, news, pay))
		a.book("", "ann")
		a.serve("mail", "news")
		out := a.plan(travelWith(pay), "")
		require.Contains(t, out, "no longer has step mail")
		require.Contains(t, out, "no longer has step news")
	})
}

func TestPlanCountsSagasOfAllTenantsOfAKey(t *testing.T) {
	simulateAgency(t, func(t *testing.T, a *agency) {
		a.start(travel)
		for _, tenant := range []string{"acme", "globex", "initech"} {
			a.book(tenant, "ann")
		}
		a.serve("flight")
		require.Contains(t, a.plan(travelWith(mail, hotel, pay, ticket), ""), "step flight, which 3 open sagas")
	})
}

func TestDeploymentChecksSagasAgainAfterTheStop(t *testing.T) {
	withOpenTrips(t, func(t *testing.T, a *agency) {
		removed := travelWith(mail, hotel, pay, ticket)
		a.serve()
		require.Contains(t, a.plan(removed, ""), "Verdict: stop first")
		_, err := a.try(removed, deploy.Options{Hook: func(p restore.Point) error {
			if p == deploy.AfterSavepoint {
				a.send(tripTopic, 0, "cat=1")
				a.serve("flight")
			}
			return nil
		}})
		require.ErrorAs(t, err, new(*inventory.RefusedError))
		require.ErrorContains(t, err, `no longer has step flight, which the open saga of key "cat" has reached`)

		a.serve()
		a.hasRows(phaseTopic, "ann=completed", "bob=completed", "cat=completed")
		a.deploy(removed)
	})
}

func TestRestartingInstanceIsNotRefusedForSagasOfNewerRelease(t *testing.T) {
	withOpenTrips(t, func(t *testing.T, a *agency) {
		id := a.deploy(travelWith(mail, flight, hotel, undoableStep("car"), pay, ticket))
		a.serve("car")
		done, err := a.try(travel, deploy.Options{AtStartup: true})
		require.NoError(t, err)
		require.Nil(t, done)
		a.refused(travel, deploy.Options{Rollback: id}, "no longer has step car")
	})
}

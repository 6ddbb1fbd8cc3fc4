package checkout

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/event/saga"
)

// faultsSchema makes the example's participants misbehave without a change to their code. While the table faults has a row for
// an order, the participant's INSERT for that order hangs or fails.
const faultsSchema = `
CREATE TABLE faults (order_id text PRIMARY KEY, action text NOT NULL, hangs boolean NOT NULL);
CREATE FUNCTION misbehave() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE hanging boolean;
BEGIN
	LOOP
		SELECT hangs INTO hanging FROM faults WHERE order_id = NEW.order_id AND action = TG_ARGV[0];
		IF NOT FOUND THEN RETURN NEW; END IF;
		IF NOT hanging THEN RAISE 'the service is unavailable'; END IF;
		PERFORM pg_sleep(0.25);
	END LOOP;
END $$;
CREATE TRIGGER reserve BEFORE INSERT ON stock_moves FOR EACH ROW WHEN (NEW.units < 0) EXECUTE FUNCTION misbehave('reserve');
CREATE TRIGGER charge BEFORE INSERT ON payments FOR EACH ROW WHEN (NEW.cents > 0) EXECUTE FUNCTION misbehave('charge');
CREATE TRIGGER refund BEFORE INSERT ON payments FOR EACH ROW WHEN (NEW.cents < 0) EXECUTE FUNCTION misbehave('refund');
CREATE TRIGGER ship BEFORE INSERT ON shipments FOR EACH ROW EXECUTE FUNCTION misbehave('ship');`

// The products of schema.sql, and an amount above the example's card limit.
const (
	inStock, outOfStock, oversized = 1, 2, 3
	declined                       = 200_000
)

// A scenario is a kind of order. A saga may time out at any step on a slow machine, so no scenario has a required outcome. Instead,
// the test places orders until one of each scenario has gone as intended.
type scenario struct {
	name           string
	product, cents int64

	action string // the participant's action that hangs or fails, if any
	hangs  bool
	until  func(*order) bool // ends the fault, which also ends with the saga

	lateSuccess bool // the stuck saga needs no operator
	intended    func(*order) bool
}

var scenarios = []*scenario{
	{name: "no fault", intended: completed},
	{name: "reserve is refused", product: outOfStock, intended: compensatedFor("out of stock")},
	{name: "charge is refused", cents: declined, intended: compensatedFor("card declined")},
	{name: "ship is refused", product: oversized, intended: compensatedFor("too large")},
	{
		name: "charge fails at first", action: "charge", intended: completed,
		until: func(o *order) bool { return o.status.Step == "charge" && o.status.Attempt > 1 },
	},

	// The remaining scenarios use up all attempts of a step.
	{
		name: "reserve acts after its last timeout", action: "reserve", hangs: true, until: compensating,
		intended: func(o *order) bool { return compensatedFor("step reserve")(o) && slices.Equal(o.moves, []int64{-1, 1}) },
	},
	{
		// Every attempt fails. The Do then arrives again with all other commands; see run.redeliver.
		name: "reserve arrives after its Undo", action: "reserve", until: (*order).ended, intended: compensatedFor("step reserve"),
	},
	{name: "charge hangs", action: "charge", hangs: true, until: compensating, intended: compensatedFor("step charge")},
	{
		name: "refund fails until an operator retries", product: oversized, action: "refund", until: stuck,
		intended: func(o *order) bool { return compensatedFor("too large")(o) && o.retries > 0 },
	},
	{
		name: "ship acts after its last timeout", action: "ship", hangs: true, until: stuck, lateSuccess: true,
		intended: func(o *order) bool { return completed(o) && o.retries == 0 },
	},
	{
		name: "ship fails until an operator retries", action: "ship", until: stuck,
		intended: func(o *order) bool { return completed(o) && o.retries > 0 },
	},
}

// scenarioOf returns the scenario of the nth order. Every hundred orders include all scenarios, and one in eight of the others is
// refused or fails at first.
func scenarioOf(n int) *scenario {
	const quick = 4 // scenarios 1 to 4
	switch n %= 100; {
	case n%3 == 0 && n/3 < len(scenarios):
		return scenarios[len(scenarios)-1-n/3] // the slow ones first
	case n%8 == 1:
		return scenarios[1+n/8%quick]
	}
	return scenarios[0]
}

func completed(o *order) bool    { return o.status.Phase == saga.Completed }
func compensating(o *order) bool { return o.status.Phase == saga.Compensating }
func stuck(o *order) bool        { return o.status.Stuck }

func compensatedFor(reason string) func(*order) bool {
	return func(o *order) bool {
		return o.status.Phase == saga.Compensated && strings.Contains(o.status.Reason, reason)
	}
}

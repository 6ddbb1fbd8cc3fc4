package checkout

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// redeliver sends every command again after its saga has ended, as a slow network or a redrive might. It returns when all have been
// answered. A participant handles the commands of one saga in order, so no earlier command is still in progress then.
func (r *run) redeliver() {
	unanswered, undone := map[string]*kgo.Record{}, map[string]bool{}
	// Backward, because an Undo that followed its Do again would repair the effect of a Do that was wrongly accepted.
	for _, record := range slices.Backward(slices.Concat(r.read(Warehouse), r.read(Carrier))) {
		cmd, err := saga.CommandOf(record.Headers)
		require.NoError(r.t, err)
		if !r.redelivered[cmd.ID] {
			undone[cmd.Undoes] = true
			r.redelivered[cmd.ID], cmd.Attempt = true, redeliveredAttempt
			unanswered[cmd.ID] = &kgo.Record{Topic: record.Topic, Key: record.Key, Value: record.Value, Headers: cmd.Headers()}
			r.produce(unanswered[cmd.ID])
		}
	}
	var polled time.Time
	r.await("the replies to repeated commands", func() bool {
		if time.Since(polled) < time.Second { // reading the whole topic is expensive
			return false
		}
		for _, record := range r.read(Replies) {
			var reply struct {
				ID, Outcome string
				Attempt     int
			}
			require.NoError(r.t, json.Unmarshal(record.Value, &reply))
			if reply.Attempt == redeliveredAttempt {
				if undone[reply.ID] {
					require.Equal(r.t, "refused", reply.Outcome, "command %s arrived after its Undo", reply.ID)
				}
				delete(unanswered, reply.ID)
			}
		}
		polled = time.Now()
		return len(unanswered) == 0
	})
}

// redeliveredAttempt identifies the replies to the commands that redeliver sends.
const redeliveredAttempt = 1_000_000

func (r *run) read(topic string) []*kgo.Record {
	return slices.Concat(kafkatest.ReadAll(r.t, r.brokers, topic, kgo.ReadCommitted())...)
}

// verify compares the outcome of each order with the participants' tables.
func (r *run) verify() {
	var wrong []string
	var reserved int64
	for _, o := range r.orders {
		require.NoError(r.t, r.pool.QueryRow(r.t.Context(), `SELECT ARRAY(SELECT units FROM stock_moves WHERE order_id = $1 ORDER BY seq),
			ARRAY(SELECT cents FROM payments WHERE order_id = $1 ORDER BY seq), (SELECT count(*) FROM shipments WHERE order_id = $1)`,
			o.id).Scan(&o.moves, &o.payments, &o.shipments))
		if !o.isConsistent() {
			wrong = append(wrong, fmt.Sprintf("%s (%s) is %s, with stock moves %v, payments %v and %d shipments",
				o.id, o.scenario.name, o.status.Phase, o.moves, o.payments, o.shipments))
		}
		if completed(o) {
			reserved++
		}
	}
	if len(wrong) > 0 {
		r.t.Fatalf("%d of %d orders are wrong: %s", len(wrong), len(r.orders), strings.Join(wrong, "\n"))
	}
	require.Equal(r.t, []int64{100_000 - reserved, 0, 100_000}, column[int64](r, "SELECT units FROM stock ORDER BY product"))
	require.Equal(r.t, []int{len(r.orders)}, column[int](r, "SELECT count(*) FROM weir_events WHERE type = 'placed'"))
}

// isConsistent reports whether every step of a completed order took effect once, and none of a compensated order remains.
func (o *order) isConsistent() bool {
	if completed(o) {
		return o.product == inStock && o.cents < declined &&
			slices.Equal(o.moves, []int64{-1}) && slices.Equal(o.payments, []int64{o.cents}) && o.shipments == 1
	}
	undone := func(rows []int64, done int64) bool { return len(rows) == 0 || slices.Equal(rows, []int64{done, -done}) }
	return undone(o.moves, -1) && undone(o.payments, o.cents) && o.shipments == 0
}

// verifyResponses checks that the read model shows every outcome, and that invalid requests are rejected.
func (r *run) verifyResponses() {
	for n, o := range r.orders {
		require.Contains(r.t, r.request(n, "GET", fmt.Sprintf("/orders/%s?version=%d", o.id, o.version), "", ""),
			fmt.Sprintf(`200 {"id":%q,"product":%d,"cents":%d,"status":%q,`, o.id, o.product, o.cents, o.status.Phase))
	}
	const body = `{"product": 1, "cents": 5}`
	require.Equal(r.t, "202 1", r.request(0, "POST", "/orders/order-0", "place", body))
	require.Equal(r.t, "409 the order exists", r.request(0, "POST", "/orders/order-0", "another command", body))
	require.Regexp(r.t, "^400 ", r.request(0, "POST", "/orders/new", "place", `{"product": 1, "cents": -5}`))
	require.Regexp(r.t, "^404 ", r.request(0, "GET", "/orders/new", "", ""))
}

func column[T any](r *run, sql string) []T {
	rows, _ := r.pool.Query(r.t.Context(), sql)
	values, err := pgx.CollectRows(rows, pgx.RowTo[T])
	require.NoError(r.t, err)
	return values
}

//weir:integration
package checkout

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/postgres/eventstore"
	"github.com/weirstream/weir/postgres/internal/pgtest"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	m.Run()
}

var embedded = flag.Bool("embedded", false, "use the embedded broker instead of Kafka")

const (
	deadline = 5 * time.Minute // of each wait
	maxOpen  = 150             // no further orders are placed while more sagas are open

	// lateSuccessWait is how long the operator leaves a saga stuck that a late success should complete.
	lateSuccessWait = time.Minute
)

// TestEveryOrderEndsCompletedOrCompensated runs two instances of the example while processes and participants fail. With
// WEIR_TESTS=thorough it places 1,000 orders. "go run ./internal/test/cmd/mistakes -checkout" shows which bugs it finds.
func TestEveryOrderEndsCompletedOrCompensated(t *testing.T) {
	perWave, faults := 9, []string{"kill", "pause", "wipe"}
	if tier.Thorough() {
		perWave = 50
		faults = strings.Fields("kill kill wipe kill pause kill wipe kill kill wipe pause kill kill wipe kill wipe kill kill")
	}
	r := newRun(t)
	for n, fault := range faults {
		wave := r.placeWave(perWave)
		r.await("half of the new sagas to start", func() bool { return count(wave, (*order).started) >= perWave/2 })
		victim := r.instances[n%2]
		t.Logf("%s instance %d with %d orders placed and %d ended", fault, n%2+1, len(r.orders), count(r.orders, (*order).ended))
		if fault == "pause" {
			victim.pause(t)
			wave = r.placeWave(perWave)
			r.await("the other instance to take over", func() bool { return count(wave, (*order).started) == perWave })
			victim.resume(t)
			continue
		}
		victim.process.Kill()
		if fault == "wipe" {
			require.NoError(t, os.RemoveAll(victim.stateDir))
		}
		victim.start(t)
	}
	for round := 1; ; round++ {
		r.await("all sagas to end", func() bool { return count(r.orders, (*order).ended) == len(r.orders) })
		r.clients.Wait()
		r.redeliver()
		r.verify()
		missing := slices.DeleteFunc(slices.Clone(scenarios), func(s *scenario) bool {
			return slices.ContainsFunc(r.orders, func(o *order) bool { return o.scenario == s && s.intended(o) })
		})
		if len(missing) == 0 {
			break
		}
		require.Less(t, round, 10, "no order went as intended in scenario %q", missing[0].name)
		for _, s := range missing {
			t.Logf("repeating scenario %q", s.name)
			r.place(s)
		}
	}
	r.verifyResponses()
	t.Logf("%d orders: %d completed, the others compensated; %d needed an operator's retry", len(r.orders), count(r.orders, completed),
		count(r.orders, func(o *order) bool { return o.retries > 0 }))
}

// A run is the state of the test. Its fields belong to the test's goroutine, except that clients use instances and slots.
type run struct {
	t         *testing.T
	brokers   []string
	kafka     *kgo.Client
	pool      *pgxpool.Pool
	instances [2]*instance
	orders    []*order
	clients   sync.WaitGroup
	slots     chan struct{} // limits concurrent POST requests

	redelivered map[string]bool // by command ID
}

type order struct {
	id             string
	scenario       *scenario
	product, cents int64

	status  saga.Status[struct{}] // from the order's latest event; zero until the saga starts
	version int64                 // of that event

	faulty    bool      // it has a row in the table faults
	recovered time.Time // when that row was deleted
	retried   int64     // the version at the operator's last retry
	retries   int

	moves, payments []int64 // from the participants' tables
	shipments       int
}

func (o *order) started() bool { return o.status.Phase != "" }
func (o *order) ended() bool   { return completed(o) || o.status.Phase == saga.Compensated }

func count(orders []*order, f func(*order) bool) (n int) {
	for _, o := range orders {
		if f(o) {
			n++
		}
	}
	return n
}

func newRun(t *testing.T) *run {
	server := pgtest.Start(t, "max_connections=200", "client_connection_check_interval=1000")
	program, schema, err := Build(t.Context(), t.TempDir())
	require.NoError(t, err)
	r := &run{t: t, slots: make(chan struct{}, 16), redelivered: map[string]bool{}}
	if *embedded {
		r.brokers = kafkatest.Fake(t).ListenAddrs()
	} else {
		r.brokers = kafkatest.Shared(t).Addrs()
	}
	for _, topic := range Topics {
		kafkatest.CreateTopic(t, r.brokers, topic, 4, nil)
	}
	r.kafka, r.pool = kafkatest.NewClient(t, r.brokers), server.Pool(t, schema, faultsSchema, eventstore.Schema)
	for n := range r.instances {
		r.instances[n] = newInstance(t, n+1, program, "DATABASE_URL="+r.pool.Config().ConnString()+"&pool_max_conns=48",
			"WEIR_BROKERS="+strings.Join(r.brokers, ","), "WEIR_ID=fulfillment-chaos", "WEIR_WORKERS=1", "WEIR_MEMORY_LIMIT=128MiB")
	}
	t.Cleanup(r.clients.Wait)
	return r
}

func (r *run) placeWave(size int) (wave []*order) {
	r.await("open sagas to end", func() bool { return len(r.orders)-count(r.orders, (*order).ended) <= maxOpen })
	for range size {
		wave = append(wave, r.place(scenarioOf(len(r.orders))))
	}
	return wave
}

// place posts a new order to both instances at once, in the background.
func (r *run) place(s *scenario) *order {
	n := len(r.orders)
	o := &order{id: fmt.Sprint("order-", n), scenario: s, product: cmp.Or(s.product, inStock), cents: s.cents + 100 + int64(n)}
	r.orders = append(r.orders, o)
	if o.faulty = s.action != ""; o.faulty {
		r.exec("INSERT INTO faults VALUES ($1, $2, $3)", o.id, s.action, s.hangs)
	}
	path, body := "/orders/"+o.id, fmt.Sprintf(`{"product": %d, "cents": %d}`, o.product, o.cents)
	for first := range r.instances {
		r.clients.Go(func() {
			r.slots <- struct{}{}
			response := r.request(first, "POST", path, "place", body)
			<-r.slots
			if r.t.Context().Err() != nil || !assert.Equal(r.t, "202 1", response, path) || n%10 != 0 {
				return
			}
			if response = r.request(1-first, "GET", path+"?version=1", "", ""); r.t.Context().Err() == nil {
				assert.Regexp(r.t, `^200 .*"id":"`+path[len("/orders/"):]+`"`, response, "a client must read its own write")
			}
		})
	}
	return o
}

// request tries the instances in turn until one responds.
func (r *run) request(first int, method, path, key, body string) string {
	ctx, cancel := context.WithTimeout(r.t.Context(), 2*deadline)
	defer cancel()
	for n := first; ; n++ {
		if response := r.instances[n%2].request(ctx, method, path, key, body); response != "" {
			return response
		}
		select {
		case <-ctx.Done():
			return "no response"
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// await follows the sagas until done returns true. Meanwhile it ends faults and acts as the operator.
func (r *run) await(what string, done func() bool) {
	r.t.Helper()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for start := time.Now(); !done(); <-tick.C {
		for _, in := range r.instances {
			in.requireRunning(r.t)
		}
		open := r.readStatuses()
		for _, o := range open {
			r.tend(o)
		}
		if time.Since(start) > deadline {
			for _, o := range open[:min(len(open), 20)] {
				r.t.Logf("%s (%s): %+v", o.id, o.scenario.name, o.status)
			}
			r.t.Fatalf("timed out waiting for %s; %d sagas are open", what, len(open))
		}
	}
}

// readStatuses updates and returns the orders that had not ended.
func (r *run) readStatuses() []*order {
	open := slices.DeleteFunc(slices.Clone(r.orders), (*order).ended)
	ids := make([]string, len(open))
	for i, o := range open {
		ids[i] = o.id
	}
	rows, _ := r.pool.Query(r.t.Context(), `SELECT n, e.* FROM unnest($1::text[]) WITH ORDINALITY o(id, n), LATERAL (
		SELECT version, convert_from(payload, 'UTF8')::json FROM weir_events WHERE aggregate = 'order' AND tenant = '' AND key = o.id
		ORDER BY version DESC LIMIT 1) e`, ids)
	var n, version int64
	var status saga.Status[struct{}]
	_, err := pgx.ForEachRow(rows, []any{&n, &version, &status}, func() error {
		open[n-1].version, open[n-1].status, status = version, status, saga.Status[struct{}]{}
		return nil
	})
	require.NoError(r.t, err)
	return open
}

// tend ends an order's fault once the saga has got far enough, and retries a stuck saga.
func (r *run) tend(o *order) {
	if o.faulty && (o.scenario.until(o) || o.ended()) {
		r.exec("DELETE FROM faults WHERE order_id = $1", o.id)
		o.faulty, o.recovered = false, time.Now()
	}
	if stuck(o) && o.retried < o.version && (!o.scenario.lateSuccess || time.Since(o.recovered) > lateSuccessWait) {
		o.retried, o.retries = o.version, o.retries+1
		r.produce(&kgo.Record{Topic: Replies, Key: []byte(o.id), Value: []byte(`{"action":"retry"}`)})
	}
}

func (r *run) exec(sql string, args ...any) {
	_, err := r.pool.Exec(r.t.Context(), sql, args...)
	require.NoError(r.t, err)
}

func (r *run) produce(records ...*kgo.Record) {
	require.NoError(r.t, r.kafka.ProduceSync(r.t.Context(), records...).FirstErr())
}

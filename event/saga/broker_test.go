package saga_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/stream"
)

const deadline = 3 * time.Minute

// A cluster is an embedded broker with the topics of the checkout saga.
type cluster struct {
	t          *testing.T
	addrs      []string
	partitions int32
	checkout   saga.Saga[Order]
	metrics    *prometheus.Registry // of all instances
}

func newCluster(t *testing.T, checkout saga.Saga[Order]) *cluster {
	c := &cluster{t: t, addrs: kafkatest.Fake(t).ListenAddrs(), partitions: 2, checkout: checkout, metrics: prometheus.NewRegistry()}
	for _, topic := range []string{orders.Name, replies.Name, statuses.Name, "reserves", "releases", "charges", "shipments"} {
		kafkatest.CreateTopic(t, c.addrs, topic, c.partitions, nil)
	}
	return c
}

func (c *cluster) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(c.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// run starts an instance on an empty state directory.
func (c *cluster) run(instance string) (stop func()) {
	app, err := topologyOf(c.checkout).Build(stream.Config{
		Brokers: c.addrs, Instance: instance, StateDir: c.t.TempDir(), Workers: 1, CommitInterval: 20 * time.Millisecond,
		Logger: c.logger(), Metrics: c.metrics,
	})
	require.NoError(c.t, err)
	run := apptest.Start(c.t, app.Run)
	return func() {
		app.Leave()
		run.Stop()
	}
}

func (c *cluster) record(topic, key string, value []byte) *kgo.Record {
	return &kgo.Record{Topic: topic, Key: []byte(key), Value: value, Partition: flow.Murmur2.Place([]byte(key), c.partitions)}
}

func (c *cluster) start(n int) {
	var records []*kgo.Record
	for i := range n {
		r := c.record(orders.Name, fmt.Sprint("order-", i), []byte(`{"Item":"pen"}`))
		r.Headers = event.Meta{ID: fmt.Sprint("event-", i)}.Headers()
		records = append(records, r)
	}
	kafkatest.Produce(c.t, c.addrs, records...)
}

func (c *cluster) reply(commands []saga.Command, err error) {
	var records []*kgo.Record
	for _, command := range commands {
		records = append(records, c.record(command.ReplyTo, command.Key, command.Reply([]byte(`"r-7"`), err)))
	}
	kafkatest.Produce(c.t, c.addrs, records...)
}

func (c *cluster) read(topic string) (all []*kgo.Record) {
	for _, records := range kafkatest.ReadAll(c.t, c.addrs, topic, kgo.ReadCommitted()) {
		all = append(all, records...)
	}
	return all
}

func countIs[N comparable](got, want N) error {
	if got != want {
		return fmt.Errorf("the count is %v, want %v", got, want)
	}
	return nil
}

// awaitCommands waits until a topic has exactly n commands.
func (c *cluster) awaitCommands(topic string, n int) (commands []saga.Command) {
	c.t.Helper()
	kafkatest.Eventually(c.t, deadline, func() error { return countIs(len(c.read(topic)), n) })
	for _, r := range c.read(topic) {
		command, err := saga.CommandOf(r.Headers)
		require.NoError(c.t, err)
		commands = append(commands, command)
	}
	return commands
}

// awaitEnded waits for exactly n final statuses, and returns them by key.
func (c *cluster) awaitEnded(n int) (ended map[string]saga.Status[Order]) {
	c.t.Helper()
	kafkatest.Eventually(c.t, deadline, func() error {
		ended = map[string]saga.Status[Order]{}
		for _, r := range c.read(statuses.Name) {
			var s saga.Status[Order]
			if require.NoError(c.t, json.Unmarshal(r.Value, &s)); s.Step == "" {
				require.Empty(c.t, ended[string(r.Key)].Phase, "a saga ends once")
				ended[string(r.Key)] = s
			}
		}
		return countIs(len(ended), n)
	})
	return ended
}

// awaitStuck waits until each task has one series of the gauge, and they add up to n.
func (c *cluster) awaitStuck(n int) {
	c.t.Helper()
	kafkatest.Eventually(c.t, deadline, func() error {
		families, err := c.metrics.Gather()
		require.NoError(c.t, err)
		sum, series := 0, 0
		for _, f := range families {
			for _, m := range f.Metric {
				labels := map[string]string{}
				for _, l := range m.Label {
					labels[l.GetName()] = l.GetValue()
				}
				if f.GetName() == "weir_processor_keys" && labels["operator"] == "checkout" && labels["variable"] == "stuck-sagas" {
					sum, series = sum+int(m.Gauge.GetValue()), series+1
				}
			}
		}
		return countIs([2]int{sum, series}, [2]int{n, int(c.partitions)})
	})
}

//weir:race
func TestTimeoutsQueueBehindRepliesAcrossRestart(t *testing.T) {
	t.Parallel()
	const n, timeout = 50, 2 * time.Second
	c := newCluster(t, saga.Saga[Order]{Name: "checkout", Replies: replies.Name, Steps: []saga.Step[Order]{
		{Name: "reserve", Do: saga.Send(reserves, Order.item), Timeout: timeout, Attempts: 1},
	}})
	stop := c.run("first")
	c.start(n)
	commands := c.awaitCommands("reserves", n)
	stop()
	overdue := time.Now().Add(timeout)
	c.reply(commands[10:], nil)
	// On a slow machine the first instance has already written some timeouts. Only these may precede a reply.
	want := map[string]saga.Phase{}
	for _, r := range c.read(replies.Name) {
		if _, decided := want[string(r.Key)]; !decided {
			if want[string(r.Key)] = saga.Compensated; strings.Contains(string(r.Value), `"done"`) {
				want[string(r.Key)] = saga.Completed
			}
		}
	}
	for _, unanswered := range commands[:10] {
		want[unanswered.Key] = saga.Compensated
	}
	kafkatest.Eventually(t, deadline, func() error { return countIs(time.Now().After(overdue), true) })

	c.run("second")
	for key, status := range c.awaitEnded(n) {
		require.Equal(t, want[key], status.Phase, key)
	}
	c.awaitCommands("reserves", n)
}

//weir:race
func TestStuckSagasSurviveRebalanceAndRestoreWithMorePartitions(t *testing.T) {
	t.Parallel()
	const n, stuck = 30, 12
	checkout := withAttempts(1)
	checkout.Steps[0].Timeout, checkout.Steps[1].Timeout = time.Hour, time.Hour
	c := newCluster(t, checkout)
	stopFirst := c.run("first")
	c.awaitStuck(0)
	c.start(n)
	c.reply(c.awaitCommands("reserves", n), nil)
	sent := c.awaitCommands("charges", n)
	c.reply(sent[n/2-stuck/2:][:stuck], errDown)
	c.awaitStuck(stuck)

	stopSecond := c.run("second")
	stopFirst()
	c.awaitStuck(stuck)
	c.reply(sent[n/2:][:1], nil)
	c.awaitCommands("shipments", 1)
	c.awaitStuck(stuck - 1)
	stopSecond()

	c.restoreWith(4)
	c.run("third")
	c.awaitStuck(stuck - 1)
	c.start(n)
	c.reply(sent, nil)
	c.reply(c.awaitCommands("shipments", n), nil)
	for key, status := range c.awaitEnded(n) {
		require.Equal(t, saga.Status[Order]{Data: Order{Item: "pen", Receipt: "r-7"}, Phase: saga.Completed}, status, key)
	}
	c.awaitStuck(0)
	c.awaitCommands("reserves", n)
	c.awaitCommands("charges", n)
}

// restoreWith takes a savepoint of the stopped app, adds partitions to its sources, and restores the savepoint.
func (c *cluster) restoreWith(partitions int32) {
	ctx := c.t.Context()
	job := func() *command.Job {
		plan, err := hooks.PlanOf(topologyOf(c.checkout), "shop")
		require.NoError(c.t, err)
		return &command.Job{
			Plan: plan, Client: []kgo.Opt{kgo.SeedBrokers(c.addrs...), kgo.MetadataMinAge(50 * time.Millisecond)}, ExactlyOnce: true,
			TransactionTimeout: time.Minute, Replication: -1, Out: c.t.Output(), Progress: io.Discard, Log: c.logger(),
		}
	}
	saved, err := take.Take(ctx, job(), take.Options{Dest: c.t.TempDir(), Lease: time.Minute})
	require.NoError(c.t, err)
	added, err := kadm.NewClient(kafkatest.NewClient(c.t, c.addrs)).UpdatePartitions(ctx, int(partitions), orders.Name, replies.Name)
	require.NoError(c.t, errors.Join(err, added.Error()))
	c.partitions = partitions
	require.NoError(c.t, restore.Run(ctx, job(), restore.Options{Savepoint: saved.Location, Execute: true, NoBackup: true}))
}

//weir:race
func TestHangingCallTimesOutAndBlocksNoOtherSaga(t *testing.T) {
	t.Parallel()
	const n = 20
	release := make(chan struct{})
	call := saga.Call(func(ctx context.Context, command saga.Command, o Order) (Order, error) {
		if command.Key == "order-0" {
			select {
			case <-release:
			case <-ctx.Done():
				return o, ctx.Err()
			}
		}
		return o, nil
	})
	hang := saga.Call(func(ctx context.Context, _ saga.Command, o Order) (Order, error) {
		<-ctx.Done()
		return o, ctx.Err()
	})
	c := newCluster(t, saga.Saga[Order]{Name: "checkout", Replies: replies.Name, Steps: []saga.Step[Order]{
		{Name: "first", Do: call, Undo: call, Timeout: time.Hour, Attempts: 1},
		{Name: "second", Do: hang, Timeout: 10 * time.Millisecond, Attempts: 1},
	}})
	stop := c.run("first")
	c.start(n)
	require.NotContains(t, c.awaitEnded(n-1), "order-0")
	stop() // an interrupted call must not use up its only attempt
	close(release)
	c.run("second")
	for key, status := range c.awaitEnded(n) {
		require.Equal(t, saga.Compensated, status.Phase, key)
		require.Contains(t, status.Reason, "step second timed out", key)
	}
}

// Most calls wait for a slot for longer than their Timeout. The thorough size also exceeds the limit of pending calls.
//
//weir:race
func TestBacklogOfCallsCausesNoRetries(t *testing.T) {
	t.Parallel()
	var calls atomic.Int64
	n, took := 200, 5*time.Millisecond
	checkout := saga.Saga[Order]{Name: "checkout", Replies: replies.Name, Calls: 1, Steps: []saga.Step[Order]{{
		Name: "charge", Timeout: 50 * time.Millisecond, Do: saga.Call(func(_ context.Context, _ saga.Command, o Order) (Order, error) {
			calls.Add(1)
			<-time.After(took)
			return o, nil
		}),
	}}}
	if tier.Thorough() {
		n, took, checkout.Calls, checkout.Steps[0].Timeout = 24_000, 200*time.Millisecond, 0, 0
	}
	c := newCluster(t, checkout)
	c.start(n)
	c.run("only")
	kafkatest.Eventually(t, deadline, func() error { return countIs(calls.Load() >= int64(n), true) })
	for key, status := range c.awaitEnded(n) {
		require.Equal(t, saga.Completed, status.Phase, key)
	}
	require.Equal(t, 2*n, len(c.read(statuses.Name)), "no saga has retried")
	t.Logf("%d sagas made %d calls", n, calls.Load())
}

//weir:integration
package erasure

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/event/shred"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/postgres"
	"github.com/weirstream/weir/postgres/eventstore"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/postgres/keystore"
	"github.com/weirstream/weir/postgres/outbox"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	m.Run()
}

const (
	timeout = 3 * time.Minute
	app     = "crm"

	secret  = "erased.person@example.com"
	kept    = "remaining.person@example.com"
	control = "unsealed.control@example.com"
)

// Contacted is the event. Control has the same shape as Email but is not encrypted, which is what a broken Seal would produce.
type Contacted struct {
	Customer       string
	Email, Control shred.Sealed[string]
}

// Customer is the state of the aggregate, and of the stream's table. The events are nested in it, which would defeat a serde that
// encrypts one type.
type Customer struct{ History []Contacted }

func (c Customer) with(e Contacted) Customer { return Customer{append(slices.Clip(c.History), e)} }

type world struct {
	t        *testing.T
	addrs    []string
	pool     *pgxpool.Pool
	db       *postgres.DB
	keys     *keystore.Store
	store    *eventstore.Store[Customer, Contacted]
	stateDir string
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, addrs: kafkatest.Fake(t, kfake.SeedTopics(1, "contacts", "customers", "dead-letters")).ListenAddrs()}
	w.pool = pgtest.Shared(t).Pool(t, outbox.Schema, "CREATE TABLE contacts (event jsonb)", "CREATE TABLE contacts_v2 (event jsonb)")
	w.db, w.stateDir = postgres.New(w.pool), t.TempDir()
	var err error
	w.keys, err = keystore.New(w.db, bytes.Repeat([]byte{9}, 32))
	require.NoError(t, err)
	w.store = eventstore.New(w.db, eventstore.Aggregate[Customer, Contacted]{
		Name: "customer", Topic: "contacts", Events: serde.JSON[Contacted](), Apply: Customer.with, SnapshotEvery: 1,
	})
	return w
}

// contact appends an event, with a sealed email address unless it is empty.
func (w *world) contact(customer, email string) {
	e := Contacted{Customer: customer, Control: shred.Sealed[string]{KeyID: "none", Data: []byte(control)}}
	var err error
	if email != "" {
		e.Email, err = shred.Seal(w.t.Context(), w.keys, customer, email)
		require.NoError(w.t, err)
	}
	_, _, err = w.store.Execute(w.t.Context(), nil, eventstore.ID{Key: customer}, event.Meta{}, func(Customer) ([]Contacted, error) {
		return []Contacted{e}, nil
	})
	require.NoError(w.t, err)
}

func (w *world) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(w.t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
}

func (w *world) relay() {
	ctx, stop := context.WithCancel(w.t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() {
		ended <- outbox.Relay(ctx, stream.Config{Brokers: w.addrs, Logger: w.logger()}, outbox.Table(w.pool))
	}()
	require.Eventually(w.t, func() (isEmpty bool) {
		_ = w.pool.QueryRow(ctx, "SELECT count(*) = 0 FROM weir_outbox").Scan(&isEmpty)
		return isEmpty
	}, timeout, 10*time.Millisecond)
	stop()
	require.NoError(w.t, <-ended)
}

func projection(table string) eventstore.Projection[Contacted] {
	return eventstore.Projection[Contacted]{Name: table, Apply: func(ctx context.Context, tx pgx.Tx, _ event.Meta, e Contacted) error {
		_, err := tx.Exec(ctx, "INSERT INTO "+table+" VALUES ($1)", e)
		return err
	}}
}

// topology has no access to keys.
func (w *world) topology() *stream.Topology {
	top := stream.New(app)
	contacts := top.Stream(w.store.Topic())
	contacts.GroupBy("by-customer", func(e Contacted) string { return e.Customer }).
		Aggregate("customers", func() Customer { return Customer{} }, Customer.with).
		Updates().To(stream.NewTopic("customers", serde.String, serde.JSON[Customer]()))
	contacts.TryMap(func(e Contacted) (Contacted, error) { return e, fmt.Errorf("cannot deliver %v", e) }).
		To(stream.NewTopic("customers", serde.String, serde.JSON[Contacted]()))
	contacts.Into("rows", w.store.Project(projection("contacts")))
	return top
}

// process publishes the outbox, and runs the application to the end of its input.
func (w *world) process() {
	w.relay()
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.DeleteRecords), -1) // keeps the repartition topic's records for the scan
	built, err := w.topology().Build(stream.Config{
		Brokers: w.addrs, Instance: "only", StateDir: w.stateDir, Workers: 1, MemoryLimit: 64 << 20, Logger: w.logger(),
		OnError: stream.DeadLetter("dead-letters"),
		Client:  []kgo.Opt{kgo.ProducerBatchCompression(kgo.ZstdCompression()), kgo.MaxVersions(versions)},
	})
	require.NoError(w.t, err)
	built.Leave()
	ctx, cancel := context.WithTimeout(w.t.Context(), timeout)
	defer cancel()
	require.NoError(w.t, built.RunUntilEnd(ctx))
	admin := kadm.NewClient(kafkatest.NewClient(w.t, w.addrs))
	kafkatest.Eventually(w.t, timeout, func() error { // Leave gives up on a slow broker, and a restore needs an empty group
		groups, err := admin.DescribeGroups(ctx, app)
		for _, m := range groups[app].Members {
			_, err = admin.LeaveGroup(ctx, kadm.LeaveGroup(app).InstanceIDs(*m.InstanceID))
			err = errors.Join(err, errors.New("the group has members"))
		}
		return err
	})
}

func (w *world) job() *command.Job {
	plan, err := hooks.PlanOf(w.topology(), app)
	require.NoError(w.t, err)
	return &command.Job{
		Plan: plan, Client: []kgo.Opt{kgo.SeedBrokers(w.addrs...), kgo.MetadataMinAge(50 * time.Millisecond)}, ExactlyOnce: true,
		TransactionTimeout: time.Minute, Replication: -1, Out: io.Discard, Progress: io.Discard, Log: w.logger(),
	}
}

// emails opens a customer's history.
func (w *world) emails(c Customer) (emails []string) {
	for _, e := range c.History {
		email, erased, err := e.Email.Open(w.t.Context(), w.keys)
		require.NoError(w.t, err)
		if erased {
			email = "erased"
		}
		emails = append(emails, email)
	}
	return emails
}

// requireHistories checks the application's last output, and the event store.
func (w *world) requireHistories(want map[string][]string) {
	w.t.Helper()
	output := map[string][]string{}
	for _, r := range kafkatest.ReadAll(w.t, w.addrs, "customers", kgo.ReadCommitted())[0] {
		c, err := serde.JSON[Customer]().Decode(r.Value)
		require.NoError(w.t, err)
		output[string(r.Key)] = w.emails(c)
	}
	require.Equal(w.t, want, output)
	for customer := range want {
		c, _, err := w.store.Load(w.t.Context(), eventstore.ID{Key: customer}, time.Time{})
		require.NoError(w.t, err)
		require.Equal(w.t, want[customer], w.emails(c))
	}
}

func TestErasureLeavesNoPlaintextAndRestoresWork(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	w.contact("a", secret)
	w.contact("b", kept)
	w.process()
	w.requireHistories(map[string][]string{"a": {secret}, "b": {kept}})
	saved, err := take.Take(ctx, w.job(), take.Options{Dest: t.TempDir(), Lease: timeout})
	require.NoError(t, err)
	w.contact("a", secret) // stays in the outbox
	_, key, err := w.keys.For(ctx, "a")
	require.NoError(t, err)
	var wrapped []byte
	require.NoError(t, w.pool.QueryRow(ctx, "SELECT wrapped FROM weir_keys WHERE subject = sha256('a')").Scan(&wrapped))
	require.Equal(t, []string{"table weir_keys"}, w.scan(saved.Location).find(wrapped))

	require.NoError(t, w.keys.Erase(ctx, "a"))
	requireNoPlaintext := func(places ...string) {
		t.Helper()
		stored := w.scan(saved.Location)
		for _, gone := range [][]byte{[]byte(secret), []byte(kept), key, wrapped} {
			require.Empty(t, stored.find(gone), "%q", gone)
		}
		require.Subset(t, stored.find([]byte(control)), append(places,
			"topic contacts", "topic customers", "topic dead-letters", "topic crm-customers-changelog", "state", "savepoint",
			"table weir_events", "table weir_snapshots", "table contacts"), "the scan must find an unsealed value in each place")
	}
	requireNoPlaintext("table weir_outbox", "topic crm-by-customer-repartition")

	t.Log("restore from the changelog")
	w.stateDir = t.TempDir()
	w.contact("b", kept)
	w.process()
	w.requireHistories(map[string][]string{"a": {"erased", "erased"}, "b": {kept, kept}})

	t.Log("restore from the savepoint that was taken before the erasure")
	require.NoError(t, restore.Run(ctx, w.job(), restore.Options{
		Savepoint: saved.Location, Execute: true, NoBackup: true, ReplayOutputs: true, ReplayInto: []string{"rows"},
	}))
	w.contact("a", "")
	w.contact("b", kept)
	w.process()
	w.requireHistories(map[string][]string{"a": {"erased", "erased", ""}, "b": {kept, kept, kept}})
	require.NoError(t, w.store.Rebuild(ctx, projection("contacts_v2")))
	requireNoPlaintext("table contacts_v2")
}

func (w *world) scan(savepoint string) contents {
	c := contents{}
	c.addTopics(w.t, w.addrs)
	c.addTables(w.t, w.pool)
	c.addState(w.t, "state", w.stateDir)
	c.addSavepoint(w.t, "savepoint", savepoint)
	return c
}

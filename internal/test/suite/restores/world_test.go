package restores

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/suite/restores/ledger"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

const timeout = 3 * time.Minute // for any one condition, on a loaded machine

var epoch = time.Date(2025, 3, 1, 0, 0, 0, 0, time.UTC)

func hour(n int) time.Time { return epoch.Add(time.Duration(n) * time.Hour) }

// A cluster is a broker under test.
type cluster struct {
	addrs []string
	fake  *kfake.Cluster // nil for Kafka
}

func embedded(t *testing.T, opts ...kfake.Opt) cluster {
	fake := kafkatest.Fake(t, append(opts, kfake.ClusterID(uuid.NewString()))...)
	return cluster{addrs: fake.ListenAddrs(), fake: fake}
}

type payment struct {
	account string
	amount  int64
	at      time.Time
}

// results are what a consumer of the sink topics has accepted.
type results struct {
	balances map[string]int64
	sums     []string
}

func (r results) clone() results { return results{maps.Clone(r.balances), slices.Clone(r.sums)} }

// A world is one application on one cluster, with everything that was sent to it and received from it.
type world struct {
	cluster
	t       *testing.T
	admin   *kadm.Client
	app     string
	release ledger.Release
	dir     string // the state directory, which is kept across restores
	backups string
	random  *rand.Rand
	log     *slog.Logger // replaces the default, which shows errors

	other func() *stream.Topology // replaces the ledger

	partitions int32
	payments   []payment
	results    results
	read       map[string]int // records of each sink that were accepted or discarded
}

func newWorld(t *testing.T, c cluster) *world {
	name := "restores-" + uuid.NewString()[:8]
	w := &world{
		t: t, app: name, release: ledger.Release{Input: name, Output: name}, backups: t.TempDir(), random: rand.New(rand.NewPCG(1, 2)),
		partitions: 3, results: results{balances: map[string]int64{}},
	}
	w.moveTo(c)
	return w
}

// moveTo creates empty source and sink topics on c, and makes it the world's cluster.
func (w *world) moveTo(c cluster) {
	w.cluster, w.admin = c, kadm.NewClient(kafkatest.NewClient(w.t, c.addrs))
	kafkatest.CreateTopic(w.t, c.addrs, w.source(), w.partitions, map[string]string{"retention.ms": "-1"})
	w.createSinks()
}

func (w *world) createSinks() {
	w.read, w.dir = map[string]int{}, w.t.TempDir()
	for _, sink := range []string{"-balances", "-sums"} {
		kafkatest.CreateTopic(w.t, w.addrs, w.release.Output+sink, 1, map[string]string{"retention.ms": "-1"})
	}
}

func (w *world) source() string { return w.release.Input + "-payments" }

func (w *world) partitionOf(account string) int32 {
	return flow.Murmur2.Place([]byte(account), w.partitions)
}

// pay sends one payment per account and half hour, in order of time. Later hours have more accounts. keep may select accounts.
func (w *world) pay(from, to int, keep ...func(account string) bool) {
	var sent []payment
	for at := hour(from).Add(time.Minute); at.Before(hour(to)); at = at.Add(30 * time.Minute) {
		for i := range 24 + to {
			if account := fmt.Sprint("account-", i); len(keep) == 0 || keep[0](account) {
				sent = append(sent, payment{account, 1 + w.random.Int64N(1000), at})
			}
		}
	}
	w.produce(sent)
	w.payments = append(w.payments, sent...)
}

func (w *world) produce(payments []payment) {
	var records []*kgo.Record
	for _, p := range payments {
		value, err := serde.Int64.Append(nil, p.amount)
		require.NoError(w.t, err)
		records = append(records,
			&kgo.Record{Topic: w.source(), Partition: w.partitionOf(p.account), Key: []byte(p.account), Value: value, Timestamp: p.at})
	}
	kafkatest.Produce(w.t, w.addrs, records...)
}

func (w *world) grow(partitions int32) {
	grown, err := w.admin.UpdatePartitions(w.t.Context(), int(partitions), w.source())
	require.NoError(w.t, errors.Join(err, grown.Error()))
	w.partitions = partitions
	kafkatest.Eventually(w.t, timeout, func() error {
		ends, err := w.admin.ListEndOffsets(w.t.Context(), w.source())
		if err = errors.Join(err, ends.Error()); err == nil && len(ends[w.source()]) != int(partitions) {
			err = errors.New("the new partitions are not listed yet")
		}
		return err
	})
}

func (w *world) build(release ledger.Release, hook checkpoint.Hook) *stream.App {
	cfg := stream.Config{
		Brokers: w.addrs, ID: w.app, Instance: "only", StateDir: w.dir, Workers: 1, CommitInterval: 20 * time.Millisecond,
		MemoryLimit: 64 << 20, Logger: w.logger(),
	}
	hooks.Override(&cfg, hooks.Replacements{Hook: hook})
	app, err := w.topology(release).Build(cfg)
	require.NoError(w.t, err)
	app.Leave()
	return app
}

func (w *world) topology(release ledger.Release) *stream.Topology {
	if w.other != nil {
		return w.other()
	}
	return release.Topology()
}

func (w *world) logger() *slog.Logger {
	return cmp.Or(w.log, slog.New(slog.NewTextHandler(w.t.Output(), &slog.HandlerOptions{Level: slog.LevelError})))
}

// start runs the job until stop is called, which returns its error.
func (w *world) start(release ledger.Release) (ended <-chan struct{}, stop func() error) {
	ctx, cancel := context.WithCancel(context.Background())
	app, done := w.build(release, nil), make(chan struct{})
	var err error
	go func() {
		defer close(done)
		err = app.Run(ctx)
	}()
	stop = func() error {
		cancel()
		<-done
		return err
	}
	w.t.Cleanup(func() { _ = stop() })
	return done, stop
}

// catchUp runs a release until it has processed all input, and stops it with windows still open.
func (w *world) catchUp(release ledger.Release) {
	w.t.Helper()
	ended, stop := w.start(release)
	w.awaitNoLag(release, ended)
	require.NoError(w.t, stop())
	w.evict()
}

// catchUpLogged is catchUp of the current release, and returns its log.
func (w *world) catchUpLogged() string {
	log := &apptest.Log{}
	w.log = log.Logger()
	defer func() { w.log = nil }()
	w.catchUp(w.release)
	return log.String()
}

func (w *world) awaitNoLag(release ledger.Release, ended <-chan struct{}) {
	inputs := []string{w.source()}
	if release.Second {
		inputs = append(inputs, release.SecondSource())
	}
	if release.Editable {
		inputs = append(inputs, w.app+"-balances-edits")
	}
	if release.Feedback {
		inputs = append(inputs, release.Output+"-booked")
	}
	if release.KeepTasks > 0 || release.Repartitioned {
		inputs = append(inputs, w.app+"-by-account-repartition")
	}
	if !release.NoWindows && !release.NoRegions {
		inputs = append(inputs, w.app+"-by-region-repartition")
	}
	for _, topic := range inputs {
		var records [][]*kgo.Record
		kafkatest.Eventually(w.t, timeout, func() error {
			select {
			case <-ended:
				return nil
			default:
			}
			if records == nil {
				records = kafkatest.ReadAll(w.t, w.addrs, topic, kgo.ReadCommitted())
			}
			committed := kafkatest.CommittedOffsets(w.t, w.addrs, w.app)
			for p, list := range records {
				o, ok := committed.Lookup(topic, int32(p))
				if !ok || slices.ContainsFunc(list, func(r *kgo.Record) bool { return r.Key != nil && r.Offset >= o.At }) {
					return fmt.Errorf("topic %s, partition %d, is not processed yet", topic, p)
				}
			}
			return nil
		})
	}
}

// reach runs the job until every task has closed the windows up to at. Without lag, a task behind a repartition topic may still be
// waiting for the last watermark record.
func (w *world) reach(at time.Time) {
	_, stop := w.start(w.release)
	kafkatest.Eventually(w.t, timeout, func() error {
		for _, o := range kafkatest.CommittedOffsets(w.t, w.addrs, w.app).Sorted() {
			if meta, err := checkpoint.DecodeMeta(o.Metadata); err != nil || meta.Fired < at.UnixMilli() {
				return errors.Join(err, fmt.Errorf("topic %s, partition %d, has not reached %v", o.Topic, o.Partition, at))
			}
		}
		return nil
	})
	require.NoError(w.t, stop())
	w.evict()
	w.accept()
}

var errCrash = errors.New("injected crash")

// crashWithRecordsInFlight processes n source records and crashes right after the commit that wrote the last to the repartition topic.
func (w *world) crashWithRecordsInFlight(n int) {
	var seen atomic.Int64
	release := w.release
	release.Seen = func() { seen.Add(1) }
	ctx, cancel := context.WithTimeout(w.t.Context(), timeout)
	defer cancel()
	require.ErrorIs(w.t, w.build(release, func(p checkpoint.Point) error {
		if p == checkpoint.AfterEnd && seen.Load() >= int64(n) {
			return errCrash
		}
		return nil
	}).Run(ctx), errCrash)
	w.dir = w.t.TempDir() // a simulated crash leaves the directory locked
	w.evict()
}

// evict removes stopped instances from the group, as their session timeout would.
func (w *world) evict() {
	kafkatest.Eventually(w.t, timeout, func() error {
		groups, err := w.admin.DescribeGroups(w.t.Context(), w.app)
		for _, m := range groups[w.app].Members {
			_, err = w.admin.LeaveGroup(w.t.Context(), kadm.LeaveGroup(w.app).InstanceIDs(*m.InstanceID))
			err = errors.Join(err, errors.New("the group has members"))
		}
		return err
	})
}

// finish processes the remaining input, closes all windows, and compares the results with sums over all payments.
func (w *world) finish() {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), timeout)
	defer cancel()
	require.NoError(w.t, w.build(w.release, nil).RunUntilEnd(ctx))
	w.evict()
	w.accept()
	want := expected(w.payments)
	if w.release.NoRegions {
		want.sums = slices.DeleteFunc(want.sums, func(sum string) bool { return strings.HasPrefix(sum, "region-") })
	}
	require.Equal(w.t, want.balances, w.results.balances, "balances")
	if !w.release.NoWindows {
		require.Equal(w.t, want.sums, slices.Sorted(slices.Values(w.results.sums)), "every hourly sum must be emitted exactly once")
	}
}

func expected(payments []payment) results {
	type window struct {
		key  string
		hour time.Time
	}
	want, sums := results{balances: map[string]int64{}}, map[window]int64{}
	for _, p := range payments {
		want.balances[p.account] += p.amount
		sums[window{p.account, p.at.Truncate(time.Hour)}] += p.amount
		sums[window{ledger.Region(p.amount), p.at.Truncate(time.Hour)}] += p.amount
	}
	for w, sum := range sums {
		want.sums = append(want.sums, w.key+" "+ledger.FormatSum(w.hour, sum))
	}
	slices.Sort(want.sums)
	return want
}

func (w *world) unreadOutput(sink string) []*kgo.Record {
	all := kafkatest.ReadAll(w.t, w.addrs, w.release.Output+sink, kgo.ReadCommitted())[0]
	defer func() { w.read[sink] = len(all) }()
	return all[w.read[sink]:]
}

// accept adds new output to the results.
func (w *world) accept() { w.acceptIf(func(*kgo.Record) bool { return true }) }

func (w *world) acceptIf(keep func(*kgo.Record) bool) {
	rejected := func(r *kgo.Record) bool { return !keep(r) }
	for _, r := range slices.DeleteFunc(w.unreadOutput("-balances"), rejected) {
		balance, err := serde.Int64.Decode(r.Value)
		require.NoError(w.t, err)
		w.results.balances[string(r.Key)] = balance
	}
	for _, r := range slices.DeleteFunc(w.unreadOutput("-sums"), rejected) {
		w.results.sums = append(w.results.sums, string(r.Key)+" "+string(r.Value))
	}
}

// discard skips output that a restore is about to disown.
func (w *world) discard() {
	w.unreadOutput("-balances")
	w.unreadOutput("-sums")
}

// age gives the application a past that cannot be replayed: hours 0 to 3 are processed and deleted, and changelogs are compacted.
func (w *world) age() {
	changelog := w.app + "-balances-changelog"
	for h := range 3 {
		w.pay(h, h+1)
		w.catchUp(w.release)
		if h == 0 {
			kafkatest.CompactEagerly(w.t, w.addrs, changelog)
		}
	}
	w.accept()
	w.deleteProcessedInput()
	kafkatest.Eventually(w.t, timeout, func() error {
		if w.fake != nil {
			w.fake.Compact()
		}
		for _, records := range kafkatest.ReadAll(w.t, w.addrs, changelog, kgo.ReadCommitted()) {
			if records[0].Offset > 0 {
				return nil
			}
		}
		return errors.New("the changelog is not compacted yet")
	})
}

func (w *world) deleteProcessedInput() {
	committed := kafkatest.CommittedOffsets(w.t, w.addrs, w.app)
	deleted, err := w.admin.DeleteRecords(w.t.Context(), kadm.Offsets{w.source(): committed[w.source()]})
	require.NoError(w.t, errors.Join(err, deleted.Error()))
}

func (w *world) job(out io.Writer) *command.Job {
	plan, err := hooks.PlanOf(w.topology(w.release), w.app)
	require.NoError(w.t, err)
	return &command.Job{
		Plan: plan, Client: w.clientOptions(), ExactlyOnce: true, TransactionTimeout: time.Minute, Replication: -1,
		Out: out, Progress: io.Discard, Log: w.logger(),
	}
}

func (w *world) clientOptions() []kgo.Opt {
	return []kgo.Opt{kgo.SeedBrokers(w.addrs...), kgo.MetadataMinAge(50 * time.Millisecond), kgo.DisableClientMetrics()}
}

func (w *world) take() string { return w.takeWith(take.Options{}) }

func (w *world) takeWith(o take.Options) string {
	w.t.Helper()
	o.Dest, o.Lease = w.backups, time.Minute
	taken, err := take.Take(w.t.Context(), w.job(io.Discard), o)
	require.NoError(w.t, err)
	return taken.Location
}

// try runs a restore and returns what it printed.
func (w *world) try(o restore.Options) (string, error) {
	var out bytes.Buffer
	err := restore.Run(w.t.Context(), w.job(&out), o)
	return out.String(), err
}

func (w *world) restore(o restore.Options) string {
	w.t.Helper()
	o.Execute = true
	out, err := w.try(o)
	require.NoError(w.t, err, out)
	w.t.Log(out)
	return out
}

// refused requires that a restore fails with all the given texts, and changes nothing.
func (w *world) refused(o restore.Options, texts ...string) {
	w.t.Helper()
	before := w.fingerprint()
	o.Execute = true
	_, err := w.try(o)
	for _, text := range texts {
		require.ErrorContains(w.t, err, text)
	}
	require.Equal(w.t, before, w.fingerprint(), "a refused restore must change nothing")
}

// fingerprint describes the IDs and end offsets of the application's topics, and its committed offsets.
func (w *world) fingerprint() (lines []string) {
	topics, err := w.admin.ListTopics(w.t.Context())
	require.NoError(w.t, err)
	for _, d := range topics.Sorted() {
		if strings.HasPrefix(d.Topic, w.app) {
			lines = append(lines, fmt.Sprint(d.Topic, d.ID))
			for _, records := range kafkatest.ReadAll(w.t, w.addrs, d.Topic, kgo.ReadCommitted()) {
				if len(records) > 0 { // compaction changes the count, but not the last offset
					lines = append(lines, fmt.Sprint(records[len(records)-1].Offset))
				}
			}
		}
	}
	return append(lines, fmt.Sprint(kafkatest.CommittedOffsets(w.t, w.addrs, w.app).Sorted()))
}

func (w *world) control() inventory.Control {
	inv, _, _, err := (&inventory.Log{Topic: inventory.TopicOf(w.app), Options: w.clientOptions()}).Read(w.t.Context())
	require.NoError(w.t, err)
	return inv.Control
}

// runBadRelease books hours 3 to 5 wrongly, also for accounts that the savepoint does not know.
func (w *world) runBadRelease() {
	w.pay(3, 5)
	bad := w.release
	bad.Bad = true
	w.catchUp(bad)
	w.discard()
}

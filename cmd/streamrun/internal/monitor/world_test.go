package monitor_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/streamrun/internal/explain"
	"github.com/weirstream/weir/cmd/streamrun/internal/monitor"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

const (
	timeout    = 3 * time.Minute
	partitions = 3
)

// midnight is recent, so that retention deletes nothing.
var midnight = time.Now().UTC().Truncate(24 * time.Hour).Add(-24 * time.Hour)

// A world is one application with its topics.
type world struct {
	t       *testing.T
	addrs   []string
	app     string
	release string
	flags   []string // added to every command
	byName  bool     // commands get the name of the application instead of its binary
	sent    int
}

func newWorld(t *testing.T, addrs []string, release string) *world {
	w := &world{t: t, addrs: addrs, app: "shop" + strconv.FormatInt(time.Now().UnixNano(), 36), release: release}
	for _, suffix := range []string{"-payments", "-refunds", "-out", "-dead"} {
		kafkatest.CreateTopic(t, addrs, w.app+suffix, partitions, nil)
	}
	return w
}

// start runs an instance on an empty state directory until stop is called or the test ends.
func (w *world) start(instance string, configure func(*stream.Config)) (stop func()) {
	cfg := stream.Config{
		Brokers: w.addrs, Instance: instance, StateDir: w.t.TempDir(), Workers: 1, CommitInterval: 50 * time.Millisecond,
		Queries: "127.0.0.1:0", Logger: slog.New(slog.NewTextHandler(w.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})),
	}
	if configure != nil {
		configure(&cfg)
	}
	app, err := releases[w.release](w.app).Build(cfg)
	require.NoError(w.t, err)
	run := apptest.Start(w.t, app.Run)
	return func() {
		app.Leave()
		run.Stop()
	}
}

func (w *world) payment(partition int, merchant string, cents int64, at time.Duration) *kgo.Record {
	w.sent++
	value, err := json.Marshal(Payment{merchant, cents})
	require.NoError(w.t, err)
	return &kgo.Record{
		Topic: w.app + "-payments", Partition: int32(partition), Key: fmt.Append(nil, "p", w.sent), Value: value, Timestamp: midnight.Add(at),
	}
}

func (w *world) send(records ...*kgo.Record) { kafkatest.Produce(w.t, w.addrs, records...) }

// arguments returns the command line of a command about the job.
func (w *world) arguments(args ...string) []string {
	if w.byName {
		return slices.Concat([]string{w.app, "--brokers", strings.Join(w.addrs, ",")}, args, w.flags)
	}
	job, err := os.Executable()
	require.NoError(w.t, err)
	args = append(append([]string{job, "--brokers", strings.Join(w.addrs, ",")}, args...), w.flags...)
	return append(args, "--", "-app="+w.app, "-release="+w.release)
}

func (w *world) run(cmd *cobra.Command, args ...string) (string, error) {
	var out bytes.Buffer
	cmd.SetOut(&out)
	cmd.SetArgs(w.arguments(args...))
	cmd.SilenceUsage, cmd.SilenceErrors = true, true
	err := cmd.ExecuteContext(w.t.Context())
	return out.String(), err
}

// awaitJSON repeats a command until its result is acceptable.
func awaitJSON[T any](w *world, command func() *cobra.Command, accept func(T) bool, args ...string) (result T) {
	w.t.Helper()
	kafkatest.Eventually(w.t, timeout, func() error {
		out, err := w.run(command(), append(args, "--json")...)
		if err != nil {
			return err
		}
		result = *new(T)
		if require.NoError(w.t, json.Unmarshal([]byte(out), &result)); !accept(result) {
			return errors.New(out)
		}
		return nil
	})
	return result
}

func (w *world) awaitTop(accept func(explain.Summary) bool) explain.Summary {
	w.t.Helper()
	return awaitJSON(w, monitor.TopCommand, accept, "--interval", "100ms")
}

// awaitWhy waits until the first answer has exactly the given causes.
func (w *world) awaitWhy(causes string, args ...string) explain.Answer {
	w.t.Helper()
	return awaitJSON(w, monitor.WhyCommand, func(r explain.Report) bool { return causesOf(r.Answers[0]) == causes }, args...).Answers[0]
}

func causesOf(a explain.Answer) string {
	var list []string
	for _, f := range a.Findings {
		list = append(list, string(f.Cause))
	}
	return strings.Join(list, " ")
}

// awaitMeasuring waits until the given number of instances run all tasks, and the tasks have begun to measure.
func (w *world) awaitMeasuring(instances int) explain.Summary {
	w.t.Helper()
	return w.awaitTop(func(s explain.Summary) bool {
		owners := map[string]bool{}
		for _, t := range s.Tasks {
			if owners[t.Instance] = true; t.Rate == nil {
				return false
			}
		}
		return len(owners) == instances && len(s.Tasks) == 2*partitions
	})
}

// output returns the committed values of the output topic, by key.
func (w *world) output() map[string][]int64 {
	values := map[string][]int64{}
	for _, records := range kafkatest.ReadAll(w.t, w.addrs, w.app+"-out", kgo.ReadCommitted()) {
		for _, r := range records {
			n, err := strconv.ParseInt(string(r.Value), 10, 64)
			require.NoError(w.t, err)
			values[string(r.Key)] = append(values[string(r.Key)], n)
		}
	}
	return values
}

// awaitCommitted waits until the job has committed all input so far, including what it passed to the repartition topic.
func (w *world) awaitCommitted() {
	admin := kadm.NewClient(kafkatest.NewClient(w.t, w.addrs))
	defer admin.Close()
	for _, topic := range []string{w.app + "-payments", w.app + "-by-merchant-repartition"} {
		ends, err := admin.ListEndOffsets(w.t.Context(), topic)
		require.NoError(w.t, errors.Join(err, ends.Error()))
		kafkatest.Eventually(w.t, timeout, func() (err error) {
			committed := kafkatest.CommittedOffsets(w.t, w.addrs, w.app)
			ends.Each(func(end kadm.ListedOffset) {
				if at, _ := committed.Lookup(topic, end.Partition); at.At < end.Offset {
					err = fmt.Errorf("%s, partition %d, is at %d of %d", topic, end.Partition, at.At, end.Offset)
				}
			})
			return err
		})
	}
}

// compactEagerly prepares for age. It must be called before the store is written.
func (w *world) compactEagerly(store string) {
	kafkatest.CompactEagerly(w.t, w.addrs, w.app+"-"+store+"-changelog")
}

// age deletes the processed input and waits for the compaction of a changelog, so that only the state can give the right results.
func (w *world) age(store string) {
	w.awaitCommitted()
	source, admin := w.app+"-payments", kadm.NewClient(kafkatest.NewClient(w.t, w.addrs))
	deleted, err := admin.DeleteRecords(w.t.Context(), kadm.Offsets{source: kafkatest.CommittedOffsets(w.t, w.addrs, w.app)[source]})
	require.NoError(w.t, errors.Join(err, deleted.Error()))
	kafkatest.Eventually(w.t, timeout, func() error {
		for _, records := range kafkatest.ReadAll(w.t, w.addrs, w.app+"-"+store+"-changelog", kgo.ReadCommitted()) {
			if len(records) > 0 && records[0].Offset > 0 {
				return nil
			}
		}
		return errors.New("the changelog is not compacted yet")
	})
}

func (w *world) endOffsets(topic string) map[int32]int64 {
	listed, err := kadm.NewClient(kafkatest.NewClient(w.t, w.addrs)).ListEndOffsets(w.t.Context(), topic)
	require.NoError(w.t, errors.Join(err, listed.Error()))
	ends := map[int32]int64{}
	listed.Each(func(o kadm.ListedOffset) { ends[o.Partition] = o.Offset })
	return ends
}

// errUnless returns err, or an error if the output of a command lacks a text.
func errUnless(err error, out, text string) error {
	if err == nil && !strings.Contains(out, text) {
		return fmt.Errorf("no %q in:\n%s", text, out)
	}
	return err
}

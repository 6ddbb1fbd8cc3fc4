package faults

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/verify"
	"github.com/weirstream/weir/internal/test/kit/verify/oracle"
)

// cluster creates the topics of job and produces its input in small batches.
func cluster(t *testing.T, addrs []string, records []oracle.Record[oracle.Event]) {
	t.Helper()
	kafkatest.CreateTopic(t, addrs, in.Name, partsIn, nil)
	for _, name := range outs {
		kafkatest.CreateTopic(t, addrs, name, partsOut, nil)
	}
	fill(t, addrs, records)
}

// fill writes records in small batches.
func fill(t *testing.T, addrs []string, records []oracle.Record[oracle.Event]) {
	t.Helper()
	cl := kafkatest.NewClient(t, addrs, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	for list := kafka(records); len(list) > 0; {
		n := min(len(list), 30)
		require.NoError(t, cl.ProduceSync(context.Background(), list[:n]...).FirstErr())
		list = list[n:]
	}
	cl.Close()
}

// A checkResult holds data that check collected for further assertions.
type checkResult struct {
	audit   *verify.Audit
	aborted int // records of outputs and internal topics
}

// check verifies outputs and state after a bounded run: all input is processed, all windows are closed, and there are
// no duplicates.
func check(t *testing.T, addrs []string, records []oracle.Record[oracle.Event], fs *vfs.MemFS) checkResult {
	t.Helper()
	r, ctx := reader(t, addrs)
	want, err := expected(records)
	require.NoError(t, err)
	var v checkResult
	for _, name := range outs {
		got, aborted := history(ctx, t, r, name)
		v.aborted += aborted
		switch name {
		case "echo", "views-final", "visits-final":
			require.NoError(t, want[name].Same(got), name)
		case "visits": // intermediate sessions depend on how partitions interleave
			alone := func(k string) bool { return !oracle.IsShared(k) }
			require.NoError(t, want[name].Last().Same(got.Last()), name)
			require.NoError(t, want[name].Only(alone).Coalesced(got.Only(alone)), name)
		default:
			require.NoError(t, want[name].Coalesced(got), name)
		}
	}
	v.audit = audit(ctx, t, r)
	_, controls := history(ctx, t, r, "job-by-user-repartition")
	v.aborted += v.audit.Aborted() + controls
	withStateDB(t, fs, func(db *store.DB) {
		_, err := v.audit.Check(db)
		require.NoError(t, err)
	})
	state := stateOf(t, v.audit)
	require.NoError(t, want["chains"].Last().Same(state["chains"]))
	require.Empty(t, state["views"], "all windows are closed")
	require.Empty(t, state["visits"], "all sessions are closed")
	requireConsumed(ctx, t, r)
	return v
}

// checkAtLeast verifies that nothing was lost.
func checkAtLeast(t *testing.T, addrs []string, records []oracle.Record[oracle.Event]) {
	t.Helper()
	r, ctx := reader(t, addrs)
	want, err := expected(records)
	require.NoError(t, err)
	for _, name := range outs {
		got, _ := history(ctx, t, r, name)
		if name == "echo" {
			for k, values := range want[name] {
				require.Subset(t, got[k], values, "%s, key %s", name, k)
			}
			continue
		}
		for k, last := range want[name].Last() {
			if strings.HasPrefix(name, "visits") {
				continue // a record that is counted again may be late, or begin another session
			}
			require.GreaterOrEqual(t, maxCount(got[k]), maxCount(last), "%s, key %s", name, k)
		}
	}
	requireConsumed(ctx, t, r)
}

// maxCount returns the highest count in a list of formatted oracle.Chain values.
func maxCount(values []string) (n int) {
	for _, v := range values {
		count, _, _ := strings.Cut(v, ":")
		i, err := strconv.Atoi(count)
		if err != nil {
			return -1
		}
		n = max(n, i)
	}
	return n
}

func reader(t *testing.T, addrs []string) (*verify.Reader, context.Context) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*waitTimeout) // longer than waits, which report better errors
	t.Cleanup(cancel)
	r, err := verify.NewReader(kgo.SeedBrokers(addrs...), kgo.Dialer(kafkatest.Dial))
	require.NoError(t, err)
	t.Cleanup(r.Close)
	return r, ctx
}

// history reads a topic of text into a history, and counts aborted records.
func history(ctx context.Context, t *testing.T, r *verify.Reader, topic string) (h oracle.History, aborted int) {
	t.Helper()
	h, aborted, err := r.History(ctx, topic)
	require.NoError(t, err)
	return h, aborted
}

func audit(ctx context.Context, t *testing.T, r *verify.Reader) *verify.Audit {
	t.Helper()
	plan, err := hooks.PlanOf(job(), "")
	require.NoError(t, err)
	a, err := verify.NewAudit(ctx, r, plan, closes)
	require.NoError(t, err)
	return a
}

// stateOf returns the live rows of job's stores according to their changelogs.
func stateOf(t *testing.T, a *verify.Audit) map[string]oracle.History {
	t.Helper()
	all := map[string]oracle.History{}
	for _, s := range a.Stores {
		all[s.Name] = oracle.History{}
		for p := range a.Logs[s.Changelog] {
			for k, row := range a.Rows(s, int32(p)) {
				r, err := verify.DecodeRow(s.Kind, k, row)
				require.NoError(t, err)
				if r.Marker {
					continue
				}
				c, err := chains.Decode(r.Value)
				require.NoError(t, err)
				key := string(r.Key)
				switch s.Kind {
				case "window":
					key = oracle.Key(key, r.Start, r.Start+size.Milliseconds())
				case "session":
					key = oracle.Key(key, r.Start, r.Last+1)
				}
				all[s.Name][key] = append(all[s.Name][key], c.String())
			}
		}
	}
	return all
}

// requireConsumed asserts that the input has no lag and that only watermark records remain in the repartition topic.
func requireConsumed(ctx context.Context, t *testing.T, r *verify.Reader) {
	t.Helper()
	require.NoError(t, inputLag(ctx, r))
	require.NoError(t, unprocessed(ctx, r))
}

// inputLag returns an error unless the committed input offsets equal the end offsets, including transaction markers.
func inputLag(ctx context.Context, r *verify.Reader) error {
	offsets, err := r.Admin().FetchOffsets(ctx, "job")
	if err != nil {
		return err
	}
	ends, err := r.Admin().ListEndOffsets(ctx, in.Name)
	if err != nil {
		return err
	}
	for p, e := range ends[in.Name] {
		if o, ok := offsets.Lookup(in.Name, p); !ok || o.At != e.Offset {
			return fmt.Errorf("input partition %d: committed offset is %d, end offset is %d", p, o.At, e.Offset)
		}
	}
	return nil
}

// unprocessed returns an error if job's repartition topic has unprocessed records other than watermark records.
func unprocessed(ctx context.Context, r *verify.Reader) error {
	const topic = "job-by-user-repartition"
	offsets, err := r.Admin().FetchOffsets(ctx, "job")
	if err != nil {
		return err
	}
	logs, err := r.Since(ctx, topic, func(p int32) int64 {
		o, _ := offsets.Lookup(topic, p)
		return o.At
	})
	if err != nil {
		return err
	}
	for p, l := range logs {
		for _, rec := range l.Records {
			if isControl := len(rec.Headers) == 1 && rec.Headers[0].Key == "weir.control"; !isControl {
				return fmt.Errorf("%s, partition %d: offset %d is not processed", topic, p, rec.Offset)
			}
		}
	}
	return nil
}

package faults

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// ruleReporter emits the number of records so far, the run that it belongs to, and the rows that it sees.
type ruleReporter struct {
	run   int
	rules *state.Global[string, string]
	count *state.Value[int]
}

func (p ruleReporter) Process(ctx *stream.Context[string], _ stream.Record[string, string]) error {
	count, _ := p.count.Get()
	p.count.Set(count + 1)
	version, _ := p.rules.Get("version")
	var all []string
	for name, rule := range p.rules.All() {
		all = append(all, name+"="+rule)
	}
	ctx.Emit(fmt.Sprintf("record %d in run %d: %s %v", count, p.run, version, all))
	return nil
}

func reportedRules(run int) func() *stream.Topology {
	return func() *stream.Topology {
		top := stream.New("job")
		rules := top.GlobalTable(asText("rules"))
		top.Stream(asText("text")).Process("report", func(op *stream.Operator) ruleReporter {
			return ruleReporter{run, op.Global(rules), op.Value[int]("count")}
		}).To(asText("reports"))
		return top
	}
}

// The table changes before each of three runs, and the second one crashes. Whatever part of the table is left on disk, each run must see
// exactly the rows of its start, and each record must count once.
func TestProcessorReadsGlobalTableAfterCrash(t *testing.T) {
	t.Parallel()
	const perRun = 100
	for n, at := range points {
		c := crash{at, 1, n % 3 * 50}
		t.Run(string(at), func(t *testing.T) {
			t.Parallel()
			addrs := kafkatest.Fake(t).ListenAddrs()
			for _, name := range []string{"text", "reports"} {
				kafkatest.CreateTopic(t, addrs, name, 1, nil)
			}
			kafkatest.CreateTopic(t, addrs, "rules", 2, map[string]string{"cleanup.policy": "compact"})
			prepare := func(run int) *instance {
				more(t, addrs, run*perRun, perRun)
				kafkatest.Produce(t, addrs,
					&kgo.Record{Topic: "rules", Key: []byte("version"), Value: fmt.Append(nil, run)},
					&kgo.Record{Topic: "rules", Partition: 1, Key: fmt.Append(nil, "rule", run), Value: []byte("on")},
					&kgo.Record{Topic: "rules", Partition: 1, Key: fmt.Append(nil, "rule", run-1)})
				return &instance{cfg: configOf(addrs), top: reportedRules(run)}
			}
			first := prepare(0)
			require.NoError(t, start(t, first, (*stream.App).RunUntilEnd).wait())
			second := prepare(1)
			second.fs = first.fs
			if at == checkpoint.DuringWrite {
				second.cfg.CheckpointAge = time.Nanosecond // otherwise the run can end before a write is due
			}
			left := runUntilCrash(t, second, c, seedOf(t))
			require.NotNil(t, left, "the crash point was not reached")
			third := prepare(2)
			third.fs = left
			require.NoError(t, start(t, third, (*stream.App).RunUntilEnd).wait())

			reports := kafkatest.ReadAll(t, addrs, "reports", kgo.ReadCommitted())[0]
			require.Len(t, reports, 3*perRun)
			run := 0
			for i, r := range reports {
				want := func(run int) string {
					return fmt.Sprintf("record %d in run %d: %[2]d [rule%[2]d=on version=%[2]d]", i, run)
				}
				if run = max(run, i/perRun); run == 1 && string(r.Value) != want(1) { // the second run did not commit this record
					run = 2
				}
				require.Equal(t, want(run), string(r.Value))
			}
		})
	}
}

//go:build unix

package upgrade

import (
	"encoding/base64"
	"fmt"
	"io"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/internal/test/suite/upgrade/credits"
)

// Instances of both versions share the tasks, and an old one starts after a new one has written to all its stores.
func TestDebeziumTableRolls(t *testing.T) {
	tier.Integration(t, "builds programs with earlier versions")
	current := build(t, "", "credits/instance")
	for _, commit := range []string{"c6150998", "4587dafa"} {
		t.Run(commit, func(t *testing.T) {
			earlier := build(t, commit, "credits/instance")
			r := &debeziumRollout{t: t, addrs: kafkatest.Fake(t).ListenAddrs()}
			kafkatest.CreateTopic(t, r.addrs, "customers", 4, nil)
			kafkatest.CreateTopic(t, r.addrs, "total", 1, nil)

			dir := t.TempDir()
			first := r.start(earlier, dir)
			r.requireRollingPlan()
			second := r.start(current, t.TempDir())
			third := r.start(earlier, t.TempDir())
			r.stop(first, third)
			r.requireRollingPlan()
			fourth := r.start(current, dir)
			r.stop(third, fourth)
			r.stop(second, fourth)

			r.send(0, 1, 1, 99) // overtaken by the events in partition 0, which only the guard can tell
			r.send(debeziumCustomers, 1, 1, 1)
			r.awaitTotal(fourth, debeziumCustomers*r.round+1)
			require.NoError(t, fourth.Stop(t, syscall.SIGTERM))
			_, err := run(t, r.addrs, credits.Topology(), t.TempDir())
			require.NoError(t, err)
			require.NoError(t, r.checkTotal(debeziumCustomers*r.round+1))
		})
	}
}

const debeziumCustomers = 16

// A debeziumRollout raises the credit of all customers whenever an instance has started or stopped.
type debeziumRollout struct {
	t     *testing.T
	addrs []string
	round int
}

func (r *debeziumRollout) start(program, dir string) *streamruntest.Process {
	p := streamruntest.Launch(r.t, exec.Command(program, "-brokers", r.addrs[0], "-state-dir", dir, "-workers", "1"))
	p.AwaitOutput(r.t, &p.Err, `msg="task started".* task=1_`) // the sub-topology of the table
	r.raiseCredits(p)
	return p
}

func (r *debeziumRollout) stop(p, remaining *streamruntest.Process) {
	require.NoError(r.t, p.Stop(r.t, syscall.SIGTERM))
	r.raiseCredits(remaining)
}

func (r *debeziumRollout) requireRollingPlan() {
	plan, err := changeplan.Compare(r.t.Context(), commandJob(r.t, r.addrs, credits.Topology(), io.Discard), "")
	require.NoError(r.t, err)
	require.Equal(r.t, releasecheck.Rolling, plan.Verdict, "%v %v", plan.Reasons, plan.Problems)
}

func (r *debeziumRollout) raiseCredits(running *streamruntest.Process) {
	r.round++
	for id := range debeziumCustomers {
		r.send(id, id%4, r.round, r.round)
	}
	r.awaitTotal(running, debeziumCustomers*r.round)
}

func (r *debeziumRollout) send(id, partition, lsn, credit int) {
	cents := base64.StdEncoding.EncodeToString([]byte{byte(100 * credit >> 8), byte(100 * credit)})
	kafkatest.Produce(r.t, r.addrs, &kgo.Record{
		Topic: "customers", Partition: int32(partition), Key: fmt.Appendf(nil, `{"id":%d}`, id),
		Value: fmt.Appendf(nil, `{"op":"u","after":{"credit":%q},"source":{"lsn":%d}}`, cents, lsn),
	})
}

func (r *debeziumRollout) awaitTotal(running *streamruntest.Process, want int) {
	running.Eventually(r.t, func() error { return r.checkTotal(want) })
}

func (r *debeziumRollout) checkTotal(want int) error {
	var got string
	for _, record := range kafkatest.ReadAll(r.t, r.addrs, "total", kgo.ReadCommitted())[0] {
		got = string(record.Value)
	}
	if got != fmt.Sprint(want) {
		return fmt.Errorf("the total is %q, want %d", got, want)
	}
	return nil
}

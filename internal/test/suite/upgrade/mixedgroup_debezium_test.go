//go:build unix

package upgrade

import (
	"encoding/base64"
	"fmt"
	"io"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/suite/upgrade/credits"
)

// Instances of both versions share the tasks, and an old one starts after a new one has written to all its stores.
func rollDebeziumTable(group *rollout) {
	t, r := group.t, &debeziumRollout{rollout: group}
	r.addrs = kafkatest.Fake(t).ListenAddrs()
	kafkatest.CreateTopic(t, r.addrs, "customers", 4, nil)
	kafkatest.CreateTopic(t, r.addrs, "total", 1, nil)

	r.add("a", released)
	r.requireRollingPlan()
	r.add("b", current)
	r.add("c", released)
	r.removeBeside("a", "c")
	r.requireRollingPlan()
	r.add("a", current)
	r.removeBeside("c", "a")
	r.removeBeside("b", "a")

	r.send(0, 1, 1, 99) // overtaken by the events in partition 0, which only the guard can tell
	r.send(debeziumCustomers, 1, 1, 1)
	total := fmt.Sprint(debeziumCustomers*r.round + 1)
	r.running["a"].Eventually(t, func() error { return checkTotal(t, r.addrs, total) })
	r.remove("a")
	_, err := run(t, r.addrs, credits.Topology(), t.TempDir())
	require.NoError(t, err)
	require.NoError(t, checkTotal(t, r.addrs, total))
}

const debeziumCustomers = 16

// A debeziumRollout raises the credit of all customers whenever an instance has started or stopped.
type debeziumRollout struct {
	*rollout
	round int
}

func (r *debeziumRollout) add(instance string, v version) {
	r.raiseCredits(r.start(instance, v, "1_")) // the sub-topology of the table
}

func (r *debeziumRollout) removeBeside(instance, remaining string) {
	r.remove(instance)
	r.raiseCredits(r.running[remaining])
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
	running.Eventually(r.t, func() error { return checkTotal(r.t, r.addrs, fmt.Sprint(debeziumCustomers*r.round)) })
}

func (r *debeziumRollout) send(id, partition, lsn, credit int) {
	cents := base64.StdEncoding.EncodeToString([]byte{byte(100 * credit >> 8), byte(100 * credit)})
	kafkatest.Produce(r.t, r.addrs, &kgo.Record{
		Topic: "customers", Partition: int32(partition), Key: fmt.Appendf(nil, `{"id":%d}`, id),
		Value: fmt.Appendf(nil, `{"op":"u","after":{"credit":%q},"source":{"lsn":%d}}`, cents, lsn),
	})
}

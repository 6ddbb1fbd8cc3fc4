package worker

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/metrics"
)

// A worker must not report an assignment that the balancer has received but the worker has not reconciled yet.
func TestNotReadyBeforeAssignmentIsApplied(t *testing.T) {
	b, err := assignor.New(assignor.Config{Topology: []assignor.SubTopology{{Topics: []string{"in"}, Partitions: 2}}})
	require.NoError(t, err)
	app, err := metrics.New(prometheus.NewRegistry(), "app", "one")
	require.NoError(t, err)
	w := New(Config{Plan: &graph.Plan{Subs: []*graph.Sub{{}}}, Metrics: app.Worker("one.0", nil)})
	w.setSession(&session{balancer: b})

	member := kmsg.JoinGroupResponseMember{MemberID: "m", ProtocolMetadata: b.JoinGroupMetadata(nil, nil, -1)}
	plan, _, err := b.MemberBalancer([]kmsg.JoinGroupResponseMember{member})
	require.NoError(t, err)
	share := plan.Balance(nil).IntoSyncAssignment()[0].MemberAssignment
	_, err = b.ParseSyncAssignment(share)
	require.NoError(t, err)
	require.Len(t, b.Owned().Tasks, 2)
	w.tasks.publishState()
	require.False(t, w.State().Assigned)
	require.Equal(t, "the group", w.State().WaitReason)
}

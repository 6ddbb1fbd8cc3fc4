package faults

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// shortSessions starts a broker that accepts the session timeout of configFor.
//
// Unlike Kafka, kfake expires a member that waits for its SyncGroup response, and then miscounts the members that join. The next
// rebalance ends only by its timer, which kfake restarts at each JoinGroup request, so two clients that retry in turn postpone it
// forever. The broker's timer is therefore made shorter than the intervals between their retries.
func shortSessions(t *testing.T) *kfake.Cluster {
	c := kafkatest.Fake(t, kfake.GroupMinSessionTimeout(500*time.Millisecond))
	c.ControlKey(kmsg.JoinGroup.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		join := r.(*kmsg.JoinGroupRequest)
		join.RebalanceTimeoutMillis = min(join.RebalanceTimeoutMillis, 10_000)
		return nil, nil, false
	})
	return c
}

func TestShortSessionsSurviveALeaderThatNeverSyncs(t *testing.T) {
	t.Parallel()
	addrs := shortSessions(t).ListenAddrs()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	join := func(instance, member string) (*kmsg.JoinGroupResponse, error) {
		req := kmsg.NewPtrJoinGroupRequest()
		req.Group, req.InstanceID, req.MemberID, req.ProtocolType = "group", &instance, member, "consumer"
		req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = 4000, int32(time.Hour.Milliseconds())
		if instance == "follower" { // expires first
			req.SessionTimeoutMillis = 1000
		}
		req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "any"}}
		return req.RequestWith(ctx, kafkatest.NewClient(t, addrs))
	}
	admin := kafkatest.NewClient(t, addrs)
	awaitMembers := func(n int) {
		req := kmsg.NewPtrDescribeGroupsRequest()
		req.Groups = []string{"group"}
		require.Eventually(t, func() bool {
			resp, err := req.RequestWith(ctx, admin)
			return err == nil && len(resp.Groups[0].Members) == n
		}, time.Minute, 5*time.Millisecond)
	}
	leader, err := join("leader", "")
	require.NoError(t, err)
	follower, done := kafkatest.NewClient(t, addrs), make(chan struct{})
	go func() {
		defer close(done)
		if joined, err := join("follower", ""); err == nil {
			req := kmsg.NewPtrSyncGroupRequest()
			req.Group, req.InstanceID, req.MemberID, req.Generation = "group", new("follower"), joined.MemberID, joined.Generation
			_, _ = req.RequestWith(ctx, follower) // never answered
		}
	}()
	defer func() { cancel(); <-done }()
	awaitMembers(2)
	_, err = join("leader", leader.MemberID)
	require.NoError(t, err)
	awaitMembers(1)

	next, err := join("next", "")
	require.NoError(t, err)
	require.Zero(t, next.ErrorCode)
}

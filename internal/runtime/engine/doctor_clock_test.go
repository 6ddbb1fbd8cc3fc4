package engine

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/job/describe"
)

// A skewedController reads its clock, which is off by skew, and responds after a delay.
type skewedController struct{ skew, delay time.Duration }

func (s skewedController) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	voters := []kmsg.DescribeQuorumResponseTopicPartitionReplicaState{
		{ReplicaID: 1, LastCaughtUpTimestamp: 1}, // a follower that is far behind
		{ReplicaID: 2, LastCaughtUpTimestamp: time.Now().Add(s.skew).UnixMilli()},
	}
	<-time.After(s.delay)
	return &kmsg.DescribeQuorumResponse{Topics: []kmsg.DescribeQuorumResponseTopic{
		{Partitions: []kmsg.DescribeQuorumResponseTopicPartition{{LeaderID: 2, CurrentVoters: voters}}},
	}}, nil
}

func TestCompareClocksWarnsOnlyOfCertainSkew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for controller, want := range map[skewedController]string{
			{skew: time.Second}:                        "",
			{delay: 20 * time.Second}:                  "",
			{skew: time.Minute}:                        "1m0s behind the controller's (±0s)",
			{skew: -time.Hour, delay: 2 * time.Second}: "1h0m1s ahead of the controller's (±1s)",
		} {
			c := describe.NewDiagnosis("app").Begin(describe.CheckClock)
			compareClocks(t.Context(), controller, c)
			if want == "" {
				require.Equal(t, describe.OK, c.Status, "%+v", controller)
				continue
			}
			require.Equal(t, describe.Warning, c.Status)
			require.Contains(t, c.Findings[0].Problem, want)
		}
	})
}

package client

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

func TestHeartbeatResponseAfterPauseDoesNotProveMembership(t *testing.T) {
	c := &Client{beat: &heartbeats{maxGap: time.Minute}}
	respond := func() { c.beat.OnBrokerE2E(kgo.BrokerMetadata{}, int16(kmsg.Heartbeat), kgo.BrokerE2E{}) }
	respond()
	respond()
	require.True(t, c.Fresh())
	c.beat.last.Add(-int64(time.Hour))
	respond()
	require.False(t, c.Fresh())
}

func TestReopenedTaskDoesNotInheritPositionOfTruncatedLog(t *testing.T) {
	c, changelog := &Client{}, &flow.Topic{Name: "changelog", Partitions: 1}
	c.out.init(c)
	acknowledge := c.out.tracker(changelog, 0).promise
	acknowledge(&kgo.Record{Offset: 100}, nil)
	c.ForgetPosition(changelog.Name, 0)
	require.Zero(t, c.Outputs().Mark(changelog, 0))
	acknowledge(&kgo.Record{Offset: 40}, nil)
	require.EqualValues(t, 41, c.Outputs().End(changelog, 0))
}

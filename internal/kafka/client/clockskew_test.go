package client

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

func TestClockSkewTightensTimestampLimits(t *testing.T) {
	const hour = 60 * 60 * 1000
	out := &flow.Topic{Name: "out", Limits: flow.Limits{Timed: true, Behind: math.MaxInt64, Ahead: hour}}
	c := NewCatalog(nil)
	c.topics["out"], c.topics["any"] = out, &flow.Topic{Name: "any", Limits: flow.Unlimited}

	var o output
	o.recordRejectedTimestamp("out", 10)
	o.recordRejectedTimestamp("out", hour-5000)
	o.recordRejectedTimestamp("out", -20)
	o.recordRejectedTimestamp("later", -10*hour)
	require.Equal(t, rejectedTimestamp{"out", hour - 5000}, *o.badTimestamp.Load())

	require.True(t, c.adjustForSkew(*o.badTimestamp.Load()))
	require.EqualValues(t, hour-6000, c.Known("out").Ahead)
	require.EqualValues(t, hour, out.Ahead, "the value shared with tasks is not modified")
	require.Equal(t, flow.Unlimited, c.Known("any").Limits)
	require.False(t, c.adjustForSkew(rejectedTimestamp{"out", hour}), "the timestamp exceeds the limit regardless of skew")
	require.False(t, c.adjustForSkew(rejectedTimestamp{"any", hour}))
}

package operator

import (
	"math"
	"strings"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// taking is what a sink knows of the topic that it writes to.
type taking struct {
	now int64 // when the clock was last looked at: what was not too far ahead of it then is not now
}

// judge returns the time to write the record at hand with, or why the topic would refuse it.
func (t *taking) judge(c *flow.Context, to *flow.Topic, key, value []byte) (ms int64, refused *flow.RefusalError) {
	if to.Timed && to.Behind < math.MaxInt64 {
		t.now = c.Task.Now()
	}
	refused = to.Refuses(key, value, c.Headers, c.Time, t.now)
	if refused == nil || refused.Reason != flow.Future {
		return c.Time, refused
	}
	t.now = c.Task.Now()
	refused = to.Refuses(key, value, c.Headers, c.Time, t.now)
	if refused != nil && broughtForward(c) {
		return t.now + min(to.Ahead, 0), nil
	}
	return c.Time, refused
}

// broughtForward reports whether a record may only be there because the run ends with its input: windows close then, and
// timers ring, before their time has come. What was just read from a topic of the users' is as far ahead as they say.
func broughtForward(c *flow.Context) bool {
	if !c.Bounded || c.Source == nil {
		return c.Bounded
	}
	r := c.Source
	return len(r.Headers) > 0 && r.Headers[0].Key == flow.CarriedHeader && strings.HasPrefix(r.Topic, c.Task.App+"-") &&
		strings.HasSuffix(r.Topic, "-repartition")
}

// refuse applies the policy to the record at hand, which its topic would refuse. The dead letter of a result has the key
// that the topic would have got, where the one that state has is not at hand.
func refuse(c *flow.Context, p *flow.Policy, node int32, key []byte, why *flow.RefusalError) {
	raw := c.RawKey
	if raw == nil {
		c.RawKey = key
	}
	c.Reject(p, node, why.Reason, why, 1)
	c.RawKey = raw
}

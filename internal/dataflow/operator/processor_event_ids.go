package operator

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/eventid"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// SendTagged is SendSideOutput for the side output that the user has named tag.
func (c *Call) SendTagged(tag string, send func(*flow.Context)) {
	c.sent = append(c.sent, stagedOutput{time: c.Time, headers: c.Headers, side: send, tag: tag})
}

// deriveEventIDs gives the staged records their own event IDs, where several for one output have inherited that of the input.
// Otherwise a consumer that deduplicates would keep only one of them.
func (c *Call) deriveEventIDs(input []kgo.RecordHeader, operator string) {
	parent := eventid.Of(input)
	if parent == nil {
		return
	}
	inherits := func(s stagedOutput) bool {
		isRecord := s.side == nil || s.tag != ""
		return isRecord && bytes.Equal(eventid.Of(s.headers), parent)
	}
	counts := map[string]int{}
	for _, s := range c.sent {
		if inherits(s) {
			counts[s.tag]++
		}
	}
	for i, s := range c.sent {
		if counts[s.tag] > 1 && inherits(s) {
			c.sent[i].headers = eventid.ForOutput(s.headers, operator, i)
		}
	}
}

package nexmark

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"
)

// ErrMissing indicates that expected outputs have not arrived yet, so a later check may succeed.
var ErrMissing = errors.New("some expected query results have not arrived in the output topic")

// A Check verifies the output of a Nexmark query. Pass every output record to [Check.Record], then call [Check.Done].
type Check struct {
	want   Answer
	last   map[string]string
	all    map[[2]string]int
	ignore int64 // keys starting with a negative number, or one at least this large, come from Closing bids
}

// NewCheck returns a Check for the output of q on the events e.
func NewCheck(q Query, e Events) *Check {
	return &Check{want: Expected(q.Name, e), last: map[string]string{}, all: map[[2]string]int{}, ignore: e.End()}
}

// Again discards the output records added so far but keeps the expected results. Call it before rereading the output
// topic from the beginning.
func (c *Check) Again() {
	clear(c.last)
	clear(c.all)
}

// Record adds one output record and returns an error if it is unexpected. Each partition's records must be added in
// offset order.
func (c *Check) Record(key, value []byte) error {
	if len(key) < 8 {
		return fmt.Errorf("unexpected output key %q", key)
	}
	if first := int64(binary.BigEndian.Uint64(key)); first < 0 || first >= c.ignore {
		return nil
	}
	if _, ok := c.want.Last[string(key)]; ok {
		c.last[string(key)] = string(value)
		return nil
	}
	pair := [2]string{string(key), string(value)}
	c.all[pair]++
	if should := c.want.All[pair]; c.all[pair] > should {
		return fmt.Errorf("output record with key %x and value %x occurs %d times, want %d", key, value, c.all[pair], should)
	}
	return nil
}

// Done returns an error wrapping ErrMissing unless all expected outputs were recorded.
func (c *Check) Done() error {
	wrong := 0
	for k, v := range c.want.Last {
		if c.last[k] != v {
			wrong++
		}
	}
	for p, n := range c.want.All {
		if c.all[p] != n {
			wrong++
		}
	}
	if all := len(c.want.Last) + len(c.want.All); wrong > 0 || all == 0 {
		return fmt.Errorf("%d of %d expected query results are missing or incorrect: %w", wrong, all, ErrMissing)
	}
	return nil
}

// Closing returns extra bids to produce after the generated events. Their timestamps advance event time far enough to close all
// windows, and they have enough distinct keys to reach every partition of a repartition topic. A larger n gives later timestamps.
func (e Events) Closing(n int) (bs []Bid) {
	const many = 64
	for i := range int64(many) {
		bs = append(bs, Bid{Auction: -1 - i, Bidder: -1 - i, Time: e.End() + (10 * time.Minute).Milliseconds() + int64(n)})
	}
	return bs
}

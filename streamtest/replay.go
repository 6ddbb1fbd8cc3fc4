package streamtest

import (
	"slices"
	"time"

	"github.com/weirstream/weir/stream"
)

// Replay starts top as a new app with the same options and clock, which finds all records that were sent to d as one
// [Driver.Backlog]. Compare the results of both to check that an outage would not change them:
//
//	replay := d.Replay(topology())
//	require.ElementsMatch(t, d.Values(out), replay.Values(out))
//
// Only the records are repeated. Call Advance, Sleep and Finish on both drivers afterwards.
func (d *Driver) Replay(top *stream.Topology) *Driver {
	d.t.Helper()
	replay := New(d.t, top, func(o *options) { *o = d.opts }, Clock(time.UnixMilli(d.now)))
	replay.Backlog(func() {
		for _, r := range cloneRecords(slices.Clone(d.sent)) {
			replay.send(r)
		}
	})
	return replay
}

// OutOfOrder commits and returns the number of records since New that a replay might process at another place, as the
// metric weir_records_out_of_order_total does.
func (d *Driver) OutOfOrder() int64 {
	d.commit()
	d.opts.observer.markSeen()
	return d.outOfOrder
}

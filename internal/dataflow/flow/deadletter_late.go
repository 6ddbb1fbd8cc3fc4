package flow

import "errors"

// LateTopicSuffix follows the name of an application in that of the topic which keeps the late records of operators whose policy is to
// fail. A job may well call the sink of its own Late stream APP-late, so the name is of the kind that Weir reserves.
const LateTopicSuffix = "-weir-late"

// MayMissPartners is the Loss of a record that a stream join has accepted after some of its possible partners had expired.
var MayMissPartners = &Loss{
	cause: "is in the join, but some of its partners may have expired before it; backfill the join into a new sink", partly: true,
}

// KeepLate makes a dead letter of a late record, unless the node has no topic for that. why is the Loss that a redrive would meet.
func (c *Context) KeepLate(node int32, why error) {
	loss, isLoss := errors.AsType[*Loss](why)
	if topic := c.Env.LateTopics[int(node)]; topic != "" && isLoss && c.Err == nil && !c.InPartialWindow(node) {
		c.deadLetter(topic, node, Late, lateError{loss}, 1)
	}
}

// InPartialWindow reports whether the current record belongs to a window of a store that began before the store's input; see Start.
func (c *Context) InPartialWindow(node int32) bool {
	start, ok := c.Env.Starts[int(node)]
	return ok && c.Time < start.PartialUntil
}

// A lateError is the cause in the first dead letter of a late record.
type lateError struct{ loss *Loss }

func (e lateError) Unwrap() error { return e.loss }

func (e lateError) Error() string {
	if e.loss.partly {
		return "the record is late for some of its windows or partners, so their results may lack it; raise the bound or the grace " +
			"period, and backfill the store into a new sink"
	}
	return "the record is late, so the results lack it; raise the bound or the grace period, and backfill the store into a new sink"
}

package rows

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/store"
)

// Closed returns a predicate for the changelog records of one partition of store n that its task has closed. Changelogs have no
// tombstones for them. offsets must include all committed offsets of the application with that partition number.
//
// These are the rows that the task would delete when it opens. Rows whose TTL has elapsed, timers that are due and session markers
// are not closed: the task has yet to act on them. Neither are malformed rows.
func Closed(p *graph.Plan, n *graph.Node, offsets []checkpoint.Offset, partition int32) func(key, value []byte) bool {
	closed := closedTo(p, n, offsets, partition)
	return func(key, value []byte) bool {
		if closed == eventtime.None {
			return false
		}
		k, err := parseKey(n, key)
		return err == nil && isClosed(n, k, value, closed)
	}
}

// closedTo returns the watermark of the operator's input up to which a store has closed its rows. Frontiers are committed without
// grace periods and holds, so the result is right even if the plan's differ from those of the release that ran.
func closedTo(p *graph.Plan, n *graph.Node, offsets []checkpoint.Offset, partition int32) int64 {
	if n.Store == nil || n.Store.Window == "" {
		return eventtime.None
	}
	sub := p.SubOf(n)
	var own []checkpoint.Offset
	for _, o := range offsets {
		if o.Partition != partition {
			continue
		}
		if !slices.ContainsFunc(sub.Sources, func(source *graph.Node) bool { return p.TopicOf(source) == o.Topic }) {
			// The store may have followed this input when it ran. If so, the input has its frontier.
			o.Meta.Fired, o.Meta.Stores = eventtime.None, nil
		}
		own = append(own, o)
	}
	return task.CommittedProgress(own, sub, n).Closed
}

func isClosed(n *graph.Node, k rowKey, value []byte, closed int64) bool {
	rows := &n.Rows
	switch rows.Keys {
	case graph.WindowKeys:
		if isSliced(n) {
			return rows.Fixed.ClosesAt(rows.Fixed.Last(k.time)) <= closed
		}
		return rows.Fixed.ClosesAt(k.time) <= closed
	case graph.SessionKeys:
		r, err := parseRow(value)
		return err == nil && rows.Session.ClosesAt(k.time+r.length) <= closed
	case graph.SlidingKeys:
		_, after := rows.Slide.Ends(k.time)
		return rows.Slide.ClosesAt(after) <= closed
	case graph.JoinKeys:
		return rows.Wait.OverAt(k.side, k.time) <= closed
	}
	return false
}

func isSliced(n *graph.Node) bool { return strings.HasSuffix(n.Store.Window, store.BySlices) }

// servesClosedWindow reports whether an open row is part of a window that closes after the watermark from, and at or before to.
// Only slices and the rows of sliding windows are part of several windows.
func servesClosedWindow(n *graph.Node, k rowKey, from, to int64) bool {
	switch {
	case from >= to:
		return false
	case n.Rows.Keys == graph.SlidingKeys:
		return n.Rows.Slide.ClosesAt(k.first) <= to
	case isSliced(n):
		w := n.Rows.Fixed
		for start := w.First(w.Last(k.time)); w.ClosesAt(start) <= to; start = w.Next(start) {
			if w.ClosesAt(start) > from {
				return true
			}
		}
	}
	return false
}

package stream

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/state"
)

// A VersionedTable is what every key's value was, from when to when, as far back
// as its history reaches.
type VersionedTable[K, V any] struct {
	h         handle[K, V]
	retention time.Duration
	build     func(t *flow.Task) (*operator.Versioned[K, V], error)
}

// ToVersionedTable keeps the history of every key in the store called name:
// what its value was at each time since the watermark less retention, and the
// value before that. Records are ordered by their times, whichever comes first, and
// of equal times the last counts; tombstones end a value and keep their time. A
// record older than the watermark that it carries less retention is dropped and
// counted as late.
//
// A change reads all of a key's history and rewrites the affected chunks: keep retention short
// against how often a row changes.
func (s Stream[K, V]) ToVersionedTable[_ OnDemand](name string, retention time.Duration) VersionedTable[K, V] {
	top := s.h.top
	n := stateful[K, V](top, "to-versioned-table", name, state.Versions, "", s.h.at.node, nil)
	if retention < time.Millisecond || retention%time.Millisecond != 0 {
		top.graph.Fail(n, fmt.Errorf("history is kept for %v: it must be a positive number of whole milliseconds", retention))
	}
	n.Store.TTL = retention.Milliseconds()
	n.Codec, n.Layout = codecOf[K, V](top), state.RowsByVersion()
	check := n.Check
	n.Check = func(n *graph.Node) error {
		if err := check(n); err != nil {
			return err
		}
		value, err := valueSerdeOf[V](top)
		n.Store.Value = operator.DescribeHistory(value)
		return err
	}
	build := func(t *flow.Task) (*operator.Versioned[K, V], error) {
		return flow.Memo(t, n.ID, func() (*operator.Versioned[K, V], error) {
			sp, err := spec[K, V](top, t, n, operator.Fold[V, V]{})
			if err != nil {
				return nil, err
			}
			return operator.NewVersioned(t, sp)
		})
	}
	s.h.at.next = append(s.h.at.next, func(t *flow.Task) (flow.Push[K, V], error) {
		op, err := build(t)
		if err != nil {
			return nil, err
		}
		return gated(s.h.at, n, op.Push), nil
	})
	n.Use() // a table is of use by itself: its store can be read
	return VersionedTable[K, V]{h: handle[K, V]{top: top, at: &outlet[K, V]{node: n}}, retention: retention, build: build}
}

// JoinAsOf pairs each record with the value that its key had in t at the record's
// own time, in the store called name. A key without value then makes no result.
//
// It waits for t: a record leaves when the watermark, which is that of both
// inputs, is past its time + grace, in the order of times. What comes out is then
// the same whatever was read first, and a row of t that comes no more than grace
// behind its watermark is seen by all records since its time. Give the topic of a
// table that seldom changes an idle timeout, or records wait for its next row.
//
// Records keep their key, time and headers. Those without key, tombstones, and
// those more than grace behind the watermark that they carry are dropped and
// counted. grace must not be longer than t's history.
func (s Stream[K, V]) JoinAsOf[V2, R any](name string, t VersionedTable[K, V2], grace time.Duration, f func(V, V2) R) Stream[K, R] {
	return joinedAsOf(s.h, t, name, grace, true, f, func(v V, row *V2) R { return f(v, *row) })
}

// LeftJoinAsOf is JoinAsOf that also emits a record whose key had no value, with
// nil.
func (s Stream[K, V]) LeftJoinAsOf[V2, R any](name string, t VersionedTable[K, V2], grace time.Duration, f func(V, *V2) R) Stream[K, R] {
	return joinedAsOf(s.h, t, name, grace, false, f, f)
}

func joinedAsOf[K, V, V2, O any](
	s handle[K, V], table VersionedTable[K, V2], name string, grace time.Duration, inner bool, user any, f func(V, *V2) O,
) Stream[K, O] {
	top, op := s.top, "left-join-as-of"
	if inner {
		op = "join-as-of"
	}
	n := stateful[K, V](top, op, name, state.JoinKind, "as-of", s.at.node, nil)
	given(top, n, user)
	out := &outlet[K, O]{node: n}
	if table.h.top != top {
		top.graph.Fail(n, errOtherTopology)
		return Stream[K, O]{handle[K, O]{top: top, at: out}}
	}
	n.Parents = append(n.Parents, table.h.at.node)
	if grace < 0 || grace%time.Millisecond != 0 || grace > table.retention {
		top.graph.Fail(n, fmt.Errorf("a grace of %v: it must be whole milliseconds, from zero to the table's history of %v",
			grace, table.retention))
	}
	lost, check := n.WindowLost, n.Check
	n.Check = func(n *graph.Node) error {
		err := check(n)
		if lost {
			err = errors.Join(err, errWindowsJoined)
		}
		return err
	}
	n.WindowLost, n.Windowed, n.Hold = false, false, grace.Milliseconds()
	n.Grace = grace.Milliseconds()
	attach(s.at, n, func(t *flow.Task) (flow.Push[K, V], error) {
		of, err := table.build(t)
		if err != nil {
			return nil, err
		}
		next, err := out.build(t)
		if err != nil {
			return nil, err
		}
		key, kerr := serdeOf[K](top)
		value, verr := valueSerdeOf[V](top)
		if err := errors.Join(kerr, verr); err != nil {
			return nil, err
		}
		return operator.AsOf(t, operator.AsOfSpec[K, V, V2, O]{
			Node: int32(n.ID), Policy: n.Policy, Descriptor: *n.Store, Key: key, Value: value, Table: of, Grace: grace.Milliseconds(),
			Pair: f, Inner: inner, Hold: t.Holds[n.ID], Next: next,
		})
	})
	return Stream[K, O]{handle[K, O]{top: top, at: out}}
}

package batch

import (
	"fmt"
	"slices"
)

// A repetition says how the output of a node can differ from its exact output, if the job processes some of its input again. Each level
// includes those before it.
type repetition int

const (
	replayed   repetition = iota // records are repeated in their order, so the last one of each key is still right
	resumed                      // the same, but each key is repeated from a point of its own, or not at all
	additional                   // any other records lie between and after the right ones
	inflated                     // values are sums that can include a record twice; no value is negative, so none is too low
	arbitrary
)

// repetitionOf returns the level of a node's output.
func (j *Job) repetitionOf(node int) repetition {
	in := replayed
	for _, from := range j.Nodes[node].In {
		in = max(in, j.repetitionOf(from))
	}
	return j.Nodes[node].repetition(in)
}

// repetition returns the level of the node's output, given the highest level of its inputs.
func (n Node) repetition(in repetition) repetition {
	accepts, out := replayed, arbitrary
	switch n.Op {
	case Peek, Repartition, MapDurable, Updates:
		accepts, out = inflated, in
	case Filter, Map, TryMap, FlatMap, DeleteWhen, Split, MapAsync, JoinGlobal:
		accepts, out = additional, in
	case Merge, Rekey:
		accepts, out = additional, in
		if in == resumed { // an older record of one input or key can be repeated without the newer one of another
			out = additional
		}
	case ToTable:
		accepts, out = resumed, replayed
	case Deduplicate, Newest:
		accepts, out = resumed, resumed
	case LatestVersion:
		accepts, out = resumed, resumed
		if isStale, mayRestartLower := n.Variant == 1, n.A > 0; isStale || mayRestartLower {
			accepts, out = replayed, additional
		}
	case Stream, Table, Global, TableFilter, TableMap, TableJoin, JoinForeign, Every:
		out = replayed
	case Join, JoinTable, JoinAsOf, Changes, Late: // they judge a repeated record by later state
		out = additional
	case SortByTime:
		accepts, out = additional, additional
	case Tumbling, Hopping, Sliding, Cumulative, WindowUpdates, ProcessTimer:
		accepts, out = inflated, inflated
	case Session: // an additional record could change the bounds
		out = inflated
	case Aggregate, ProcessState:
		if n.A == 0 {
			accepts, out = inflated, inflated
		}
	}
	if in > accepts {
		return arbitrary
	}
	return out
}

// DefinedAtLeastOnce reports whether an operator can have a defined result downstream of another in a job with AtLeastOnce.
func DefinedAtLeastOnce(from, to Op) bool {
	return Node{Op: to}.repetition(Node{Op: from}.repetition(replayed)) != arbitrary
}

// InWindow puts a window into the value of its final result. With AtLeastOnce, a higher sum still gives a higher value.
func (j *Job) InWindow(v, start, end int64) int64 {
	if j.AtLeastOnce {
		return v + Mix(start, end)
	}
	return Mix(Mix(v, start), end)
}

// checkNothingLost is Check for a job with AtLeastOnce.
func (s Sink) checkNothingLost(got []Record) error {
	covers := func(have, want int64) bool { return have == want || s.repetition == inflated && have > want }
	if s.loose {
		if s.repetition != inflated {
			return s.checkLatest(got)
		}
		have := latest(got)
		for key, want := range s.latest() {
			if v, ok := have[key]; !ok || !covers(v, want) {
				return fmt.Errorf("the last updates are %v, want at least %v", have, s.latest())
			}
		}
		return nil
	}
	var lost []Record
	for _, want := range s.records {
		matches := func(r Record) bool {
			return r.Key == want.Key && r.Deleted == want.Deleted && covers(r.Value, want.Value)
		}
		if !want.optional && !slices.ContainsFunc(got, matches) {
			lost = append(lost, want.Record)
		}
	}
	if lost != nil {
		return fmt.Errorf("lost %v, got %v", lost, got)
	}
	return nil
}

package batch

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// sink returns what node i must write. In an Ordered job, that is undefined only beyond the limits of the guarantee.
func (it *interpreter) sink(i int) (s Sink) {
	op := it.Nodes[i].Op
	reason := whyUndefined(func() {
		f := it.flow(i)
		if op.Output() == KindTable {
			f = it.updates(f)
		}
		s = it.sinkOf(i, f)
	})
	if reason == "" {
		return s
	}
	require(it.Ordered, reason)
	cause, _, _ := strings.Cut(reason, afterLimit)
	limit := it.replayLimit(it.layout, i)
	require(limit == "", cause+afterLimit+string(limit))
	it.vagueAt = true
	it.estimateSize(i)
	return Sink{Unmodeled: reason, loose: op.Output() == KindTable || op.emitsAtCommits()}
}

func (op Op) emitsAtCommits() bool { return op == Updates || op == Every || op == WindowUpdates }

// replayLimit returns a limit of the guarantee that applies to the tasks of a node or to those upstream, if there is one.
func (j *Job) replayLimit(l *layout, node int) (limit Limit) {
	switch {
	case j.Ending == Idle || j.Ending == Advance:
		return byIdleness
	case j.Rescaled:
		return byRescaling
	}
	upstream := closure(l.subOf(l.exit[node]), func(v *vertex) []*vertex {
		if v.writer == nil {
			return nil
		}
		return l.subOf(v.writer)
	})
	for _, v := range upstream {
		switch n := j.Nodes[v.node]; {
		case n.Op.emitsAtCommits() && j.Consumers(v.node) != nil:
			return byUpdates
		case n.Op == MapDurable:
			return byDurable
		case l.isFeedback(v):
			return byFeedback
		case n.Op == Cut:
			limit = cmp.Or(limit, j.replayLimit(j.layoutOf(n.In), n.In[0]))
		}
	}
	return limit
}

// estimateSize fills in the sizes of the nodes up to i that could not be evaluated.
func (it *interpreter) estimateSize(i int) int {
	if whyUndefined(func() { it.flow(i) }) == "" {
		return it.sizes[i]
	}
	n := it.Nodes[i]
	if n.Op == Cut { // its input belongs to another interpreter
		it.sizes[i] = it.writerOf(n).estimateSize(n.In[0])
		return it.sizes[i]
	}
	size := it.estimateSize(n.In[0])
	for _, other := range n.In[1:] {
		if n.Op == Join {
			size *= it.estimateSize(other)
		} else {
			size += it.estimateSize(other)
		}
	}
	it.sizes[i] = size
	return size
}

// NeedsReplay reports whether some sink is Unmodeled.
func (r Result) NeedsReplay() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(r.Sinks)), func(s Sink) bool { return s.Unmodeled != "" })
}

// WithReplay returns a result whose Unmodeled sinks expect what another run has written to them, by node.
func (r Result) WithReplay(written map[int][]Record) Result {
	r.Sinks = maps.Clone(r.Sinks)
	for node, s := range r.Sinks {
		if s.Unmodeled == "" {
			continue
		}
		s.Unmodeled = ""
		for _, w := range written[node] {
			s.records = append(s.records, record{Record: w})
		}
		r.Sinks[node] = s
	}
	return r
}

package batch

import "slices"

func (v *vertex) readsTopic() bool { return v.senders == nil }

// connected returns the vertices that exchange records with v without a topic.
func (l *layout) connected(v *vertex) []*vertex {
	return closure([]*vertex{v}, func(v *vertex) []*vertex { return append(l.receivers(v), v.senders...) })
}

// subOf returns the vertices that run in the same tasks as v.
func (l *layout) subOf(v *vertex) []*vertex {
	return closure([]*vertex{v}, func(v *vertex) []*vertex {
		return l.where(func(o *vertex) bool {
			return o.table == v || v.table == o || slices.Contains(o.senders, v) || slices.Contains(v.senders, o)
		})
	})
}

// inputsOf returns the readers of topics in the tasks of v.
func (l *layout) inputsOf(v *vertex) []*vertex {
	sub := l.subOf(v)
	return l.where(func(o *vertex) bool { return o.readsTopic() && slices.Contains(sub, o) })
}

// isFeedback reports whether v reads a repartition topic that its own tasks write, directly or through others.
func (l *layout) isFeedback(v *vertex) bool {
	before := func(input *vertex) []*vertex {
		if input.writer == nil {
			return nil
		}
		return l.inputsOf(input.writer)
	}
	return slices.Contains(closure(before(v), before), v)
}

// isOnlyLookedUp reports whether an input feeds a lookup table, and nothing that could wait for its watermark.
func (it *interpreter) isOnlyLookedUp(input *vertex) bool {
	l := it.layout
	own := l.connected(input)
	if !slices.ContainsFunc(l.vertices, func(v *vertex) bool { return slices.Contains(own, v.table) && !slices.Contains(own, v) }) {
		return false
	}
	affected := closure(own, func(v *vertex) []*vertex {
		return append(l.connected(v), l.where(func(o *vertex) bool { return o.writer == v })...)
	})
	return !slices.ContainsFunc(l.vertices, func(v *vertex) bool {
		n := it.Nodes[v.node]
		receives := slices.Contains(affected, v) || n.Op == JoinAsOf && slices.Contains(affected, v.table)
		return receives && v == l.entry[v.node] && (n.usesEventTime() || n.Op == JoinTable && it.expires(n.In[1]))
	})
}

// expires reports whether a lookup in a table reads a store with a TTL.
func (j *Job) expires(table int) bool {
	switch n := j.Nodes[table]; n.Op {
	case ToTable, Aggregate:
		return n.A > 0
	case TableMap, TableFilter, TableJoin:
		return slices.ContainsFunc(n.In, j.expires)
	}
	return false
}

// usesEventTime reports whether the watermark can change what a node makes of a record.
func (n Node) usesEventTime() bool {
	switch n.Op {
	case Deduplicate, Newest, SortByTime, ProcessState, ProcessTimer, Watchdog, Forever, Every, JoinAsOf:
		return true
	case LatestVersion, Aggregate:
		return n.A > 0
	case Join:
		return n.Variant != Unbounded
	}
	return slices.Contains(Windows, n.Window())
}

// hasDeadlines reports whether the watermark may make a task of the job act without a record.
func (j *Job) hasDeadlines() bool {
	return slices.ContainsFunc(j.Nodes, func(n Node) bool { return n.usesEventTime() || n.Op == ToTable && n.A > 0 })
}

// KeepsOrder reports whether no record of an Ordered job may be counted as out of order on a backlog.
func (j *Job) KeepsOrder() bool {
	goesIdle := j.Ending == Idle || j.Ending == Advance
	return !goesIdle && !j.Rescaled && !j.has(MapDurable) && !j.hasFeedback() && !j.readsWatermarkInGap() && !j.mayPassTimersAtEnd()
}

// mayPassTimersAtEnd reports whether the results at the end of a bounded run reach timers through a repartition topic.
func (j *Job) mayPassTimersAtEnd() bool {
	follows := func(n Node, is func(Node) bool) bool {
		upstream := closure(n.In, func(i int) []int { return j.Nodes[i].In })
		return slices.ContainsFunc(upstream, func(i int) bool { return is(j.Nodes[i]) })
	}
	hasTimers := func(n Node) bool { return slices.Contains([]Op{ProcessTimer, Watchdog, Forever, Every}, n.Op) }
	emits := func(n Node) bool { return n.emitsAtDeadlines() || hasTimers(n) }
	movesResults := func(n Node) bool {
		hasOwnTopic := n.Op == WindowUpdates // whose last updates are emitted when their windows close
		return hasOwnTopic || (n.Op == Rekey || n.Op == Repartition) && follows(n, emits)
	}
	hasBoundedRun := j.Ending == Bounded || j.has(Cut) // the writer of a Cut always runs to its end
	return hasBoundedRun && slices.ContainsFunc(j.Nodes, func(n Node) bool { return hasTimers(n) && follows(n, movesResults) })
}

// readsWatermarkInGap reports whether a timer may read the watermark while that skips over 10,000 periods. In a bounded run, ProcessTimer
// reads it to detect the end.
func (j *Job) readsWatermarkInGap() bool {
	isFar := func(in Input) bool {
		distance := in.Time - j.Records[0].Time
		return max(distance, -distance) > 10_000 || in.Deleted && j.Nodes[in.Source].Timestamps && j.has(Cut)
	}
	return j.has(ProcessTimer) && (j.Ending == Bounded || j.has(Cut)) && slices.ContainsFunc(j.Records, isFar)
}

// hasFeedback reports whether one of the job's applications has a cycle of sub-topologies.
func (j *Job) hasFeedback() bool {
	layouts := []*layout{j.layoutOf(j.Sinks())}
	for _, n := range j.Nodes {
		if n.Op == Cut {
			layouts = append(layouts, j.layoutOf(n.In))
		}
	}
	return slices.ContainsFunc(layouts, func(l *layout) bool { return slices.ContainsFunc(l.vertices, l.isFeedback) })
}

// canRescale reports whether all repartition topics can have another partition count than the source topics, or need not.
func (it *interpreter) canRescale() bool {
	if it.SourcesGrow {
		return !it.has(Cut) // its topic is complete before the job starts
	}
	readsSource := func(v *vertex) bool { return v.writer == nil }
	isCopartitioned := func(v *vertex) bool {
		return v.writer != nil && slices.ContainsFunc(it.layout.inputsOf(v), readsSource)
	}
	return !it.has(JoinForeign) && !slices.ContainsFunc(it.layout.vertices, isCopartitioned)
}

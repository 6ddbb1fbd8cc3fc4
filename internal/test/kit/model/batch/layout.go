package batch

import "slices"

// A layout divides one application at its repartition topics, including those that an operator adds by itself.
type layout struct {
	vertices []*vertex       // in the order of their declaration
	entry    map[int]*vertex // by node: where it receives its input
	exit     map[int]*vertex // by node: where it emits its output
}

// A vertex is the reader of a topic, or a part of a node that has no topic inside.
type vertex struct {
	index   int
	node    int
	senders []*vertex // of its records; nil for the reader of a topic
	table   *vertex   // that it looks up
	writer  *vertex   // of the repartition topic that it reads
}

// Regroups reports whether a node groups input number slot with GroupBy. That adds a repartition topic, but leaves the keys as they are.
func (j *Job) Regroups(n Node, slot int) bool {
	groups := n.Op == Aggregate || n.Op == Forever || slices.Contains(Windows, n.Window())
	return groups && j.Nodes[n.In[slot]].Op == Rekey && n.Form%3 != 0
}

// layoutOf returns the layout of the application that writes the output of some nodes.
func (j *Job) layoutOf(sinks []int) *layout {
	nodes := closure(sinks, func(i int) []int {
		if j.Nodes[i].Op == Cut {
			return nil
		}
		return j.Nodes[i].In
	})
	slices.Sort(nodes)
	l := &layout{entry: map[int]*vertex{}, exit: map[int]*vertex{}}
	for _, i := range nodes {
		l.addNode(j, i)
	}
	return l
}

func (l *layout) addNode(j *Job, i int) {
	add := func(v vertex) *vertex {
		v.index, v.node = len(l.vertices), i
		l.vertices = append(l.vertices, &v)
		return &v
	}
	topic := func(writer *vertex) *vertex { return add(vertex{writer: writer}) }
	n := j.Nodes[i]
	var in []*vertex
	for slot, from := range n.In {
		in = append(in, l.exit[from])
		if j.Regroups(n, slot) {
			in[slot] = topic(in[slot])
		}
	}
	switch n.Op {
	case Cut:
		l.entry[i] = add(vertex{})
	case JoinTable, JoinAsOf:
		l.entry[i] = add(vertex{senders: in[:1], table: in[1]})
	case JoinGlobal, JoinForeign:
		l.entry[i] = add(vertex{senders: in[:1]})
	default:
		l.entry[i] = add(vertex{senders: in})
	}
	switch n.Op {
	case Rekey, Repartition, GroupTable, Top, WindowUpdates, ByWindow:
		l.exit[i] = topic(l.entry[i])
	case JoinForeign:
		subscribers := add(vertex{senders: []*vertex{topic(l.entry[i]), in[1]}})
		l.exit[i] = add(vertex{senders: []*vertex{topic(l.entry[i]), topic(subscribers)}})
	default:
		l.exit[i] = l.entry[i]
	}
}

func (l *layout) where(matches func(*vertex) bool) []*vertex {
	return slices.DeleteFunc(slices.Clone(l.vertices), func(v *vertex) bool { return !matches(v) })
}

func (l *layout) receivers(of *vertex) []*vertex {
	return l.where(func(v *vertex) bool { return slices.Contains(v.senders, of) })
}

// precedence orders the inputs of a task whose next records have the same time. Those that reach only the table side of lookups
// come first, and otherwise the one that was declared first.
func (l *layout) precedence(input *vertex) int {
	if input == nil { // only another application reads it
		return 0
	}
	reached := closure([]*vertex{input}, l.receivers)
	looksUp := slices.ContainsFunc(reached, func(v *vertex) bool { return v.table != nil })
	isLookedUp := slices.ContainsFunc(l.vertices, func(v *vertex) bool { return slices.Contains(reached, v.table) })
	if isLookedUp && !looksUp {
		return input.index - len(l.vertices)
	}
	return input.index
}

// closure returns the given elements, and all that repeated calls of next lead to.
func closure[T comparable](from []T, next func(T) []T) []T {
	all := slices.Clone(from)
	for i := 0; i < len(all); i++ {
		for _, e := range next(all[i]) {
			if !slices.Contains(all, e) {
				all = append(all, e)
			}
		}
	}
	return all
}

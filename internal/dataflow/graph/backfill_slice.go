package graph

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A Slice relates the plan of a side run to the plan that it was cut from.
type Slice struct {
	flow.Backfill
	Whole  *Plan
	Starts map[string]int64 // Selection.InputStart by the name of the store, unless its input is complete
	// Tables holds the copied table of Whole that each added source feeds, by the source's ID.
	Tables map[int]*Node
}

// Slice returns the plan of the side run, as the application app. copyReader returns the reader of a copied table's changelog.
//
// The slice is not planned anew. It keeps the node IDs, which the operators' constructors have captured, and the delays, stages and
// partition counts of the whole plan, so that rows and frontiers mean the same in both.
func (s *Selection) Slice(app string, layout *Layout, copyReader func(table *Node) *Reader) *Plan {
	whole := s.plan
	p := &Plan{App: app, Names: slices.Clone(whole.Names), subs: make([]*Sub, len(whole.Nodes))}
	p.Slice = &Slice{Whole: whole, Starts: map[string]int64{}, Tables: map[int]*Node{}}
	for _, n := range filter(s.Nodes(s.Runs), (*Node).IsHistory) {
		if start := s.InputStart(n); start != eventtime.None {
			p.Slice.Starts[n.Name] = start
		}
	}
	p.Slice.Backfill = flow.Backfill{App: whole.App, Runs: s.Runs, Copied: s.Copied, Deployed: s.deployed()}
	p.Slice.Staging = map[string]string{}
	staged := slices.Collect(maps.Keys(s.Corrected()))
	for _, n := range s.ReplacedTables() {
		staged = append(staged, p.ChangelogTopic(n))
	}
	slices.Sort(staged)
	for i, topic := range staged {
		p.Slice.Staging[topic] = fmt.Sprintf("%s-staged.%d-changelog", app, i) // no topic pattern matches that suffix
	}
	for _, n := range whole.Nodes {
		p.Nodes = append(p.Nodes, s.sliceNode(n, layout))
	}
	p.Globals = p.running(whole.Globals)
	p.relink(p.running)
	for _, sub := range whole.Subs {
		p.addSlicedSub(sub)
	}
	for _, table := range s.Nodes(s.Copied) {
		p.addCopySource(table, copyReader(table))
	}
	for _, sub := range p.Subs {
		for _, source := range sub.Sources {
			sub.TopicStages[p.TopicOf(source)] = sub.Stages[source.ID]
		}
	}
	p.markOrder()
	return p
}

// deployed returns the nodes that the deployed release is taken to have: those that feed one of its stores or sinks.
func (s *Selection) deployed() map[int]bool {
	return idSet(closure(s.Nodes(s.Existing), s.plan.suppliers))
}

// sliceNode returns the side run's version of a node. Its edges still lead to the whole plan.
func (s *Selection) sliceNode(n *Node, layout *Layout) *Node {
	// The result of a foreign-key join opens the store of sequence numbers too, which stays empty if the result is copied.
	opensWithCopy := n.Rows.Keys == SeenKeys && s.Copied[n.Rows.ForeignJoin.Result]
	isLookedUp := n.Kind == Global && slices.ContainsFunc(s.Nodes(s.Runs), func(user *Node) bool { return slices.Contains(user.Globals, n) })
	if !s.Runs[n.ID] && !opensWithCopy && !isLookedUp {
		return &Node{ID: n.ID, Kind: Omitted, Op: opOmitted, Name: n.Name}
	}
	c := *n
	c.Backfill, c.Editor, c.Migrations, c.Matched = Backfill{}, nil, nil, false
	switch {
	case n.Kind == Source:
		reader := *n.Reader
		reader.From, c.Reader = s.StartOf(n), &reader
	case n.Kind == RepartitionSource:
		c.Partitions = layout.Partitions(n)
	case s.Copied[n.ID]: // its rows expire when the changelog says so
		store := *n.Store
		store.TTL, c.Store = 0, &store
	}
	return &c
}

// running is like remap, but leaves out the omitted nodes.
func (p *Plan) running(nodes []*Node) []*Node {
	return filter(p.remap(nodes), func(n *Node) bool { return n.Kind != Omitted })
}

// addSlicedSub adds what runs of a sub-topology of the whole plan, if anything does.
func (p *Plan) addSlicedSub(of *Sub) {
	whole := p.Slice.Whole
	nodes := p.running(filter(whole.Nodes, func(n *Node) bool { return whole.SubOf(n) == of }))
	if len(nodes) == 0 {
		return
	}
	s := &Sub{
		ID: int32(len(p.Subs)), Delays: of.Delays, Synchronous: of.Synchronous, LastStage: of.LastStage, Stages: map[int]int{},
		TopicStages: map[string]int{}, FlushFirst: map[int][]int{}, children: map[int][]*Node{}, readers: map[int][]*Node{},
		Bound: of.Bound,
	}
	maps.Copy(s.Stages, of.Stages)
	for _, n := range nodes {
		s.add(n)
		p.subs[n.ID], s.children[n.ID], s.readers[n.ID] = s, p.running(of.children[n.ID]), p.running(of.readers[n.ID])
		s.FlushFirst[n.ID] = slices.DeleteFunc(slices.Clone(of.FlushFirst[n.ID]), func(id int) bool { return p.Nodes[id].Kind == Omitted })
	}
	p.Subs = append(p.Subs, s)
}

// addCopySource makes the changelog of a table of the whole plan the only input of its copy. For event time, the new source stands in
// for the inputs that feed the table.
func (p *Plan) addCopySource(table *Node, reader *Reader) {
	whole, s := p.Slice.Whole, p.SubOf(table)
	topic := whole.ChangelogTopic(table)
	source := &Node{ID: len(p.Nodes), Kind: Source, Op: opCopy, Name: topic, Topic: topic, Reader: reader, LookupOnly: true}
	source.Policy = &flow.Policy{}
	for _, in := range closure([]*Node{table}, func(n *Node) []*Node { return n.Parents }) {
		if in.Reader != nil && !in.ServesEdits() {
			source.LookupOnly, source.Partitioner = source.LookupOnly && in.LookupOnly, in.Partitioner
			s.Stages[source.ID] = max(s.Stages[source.ID], s.Stages[in.ID])
		}
	}
	p.Nodes, p.Names, p.subs = append(p.Nodes, source), append(p.Names, topic), append(p.subs, s)
	p.Nodes[table.ID].Parents, p.Slice.Tables[source.ID] = []*Node{source}, table
	s.children[source.ID] = []*Node{p.Nodes[table.ID]}
	s.add(source)
}

// WholeSub returns the sub-topology of the whole plan to which an input of the side run belongs.
func (s *Slice) WholeSub(input *Node) *Sub {
	if table := s.Tables[input.ID]; table != nil {
		return s.Whole.SubOf(table)
	}
	return s.Whole.SubOf(input)
}

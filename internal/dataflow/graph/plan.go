package graph

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A Plan is a checked topology, cut into sub-topologies.
type Plan struct {
	App   string // begins the names of group, internal topics and transactions
	Subs  []*Sub
	Names []string // of nodes, by id
	Nodes []*Node

	Globals []*Node // the tables that every instance reads whole

	subs []*Sub // of nodes, by id
}

// SubOf returns the sub-topology that a node is part of; nil for global tables.
func (p *Plan) SubOf(n *Node) *Sub { return p.subs[n.ID] }

// A Sub is a part of a topology that is connected without crossing a topic.
type Sub struct {
	ID           int32
	Sources      []*Node
	Stores       []*Node // upstream first
	Sinks        []*Node
	Repartitions []*Node       // ends that write
	Databases    []*Node       // that tasks write a log for
	Holds        map[int]int64 // by node: how far its input's watermark is behind the task's, ms
	FlushFirst   map[int][]int // by source and node with a store: nodes that must have sent on what they hold before it does anything
	InTurn       map[int]bool  // nodes that must not hold records back: see keepOrder

	LastStage   int            // 0 unless it reads a feedback topic: see assignStages
	Stages      map[int]int    // by node
	TopicStages map[string]int // by input topic

	below map[int][]*Node // children
}

// HasState reports whether an app needs a state directory.
func (p *Plan) HasState() bool { return len(p.Globals) > 0 || p.HasStores() }

// HasStores reports whether tasks have state.
func (p *Plan) HasStores() bool {
	return slices.ContainsFunc(p.Subs, func(s *Sub) bool { return len(s.Stores) > 0 })
}

// Build checks the graph and cuts it up. It reports every mistake, joined.
// byDefault is the policy of operators that nothing else was said of.
func (g *Graph) Build(app string, byDefault *flow.Policy) (*Plan, error) {
	errs := slices.Clone(g.errs)
	if err := ValidName(app); err != nil {
		errs = append(errs, fmt.Errorf("the topology: %w", err))
	}
	note := func(n *Node, err error) {
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %s %s: %w", n.Where, n.Op, n.Name, err))
		}
	}
	if len(g.Nodes) == 0 {
		errs = append(errs, errors.New("the topology is empty: it reads nothing"))
	}
	p := &Plan{App: app, Nodes: g.Nodes}
	for _, n := range g.Nodes {
		p.Names = append(p.Names, n.Name)
		if n.Policy == nil || n.Policy == g.byDefault {
			n.Policy = byDefault
		}
		if n.Kind != Sink && n.Kind != RepartitionSink && n.Kind != Database && !n.used {
			note(n, errors.New(cmp.Or(n.Unused, "nothing follows it: end the chain with To")))
		}
		if n.Check != nil {
			note(n, n.Check(n))
		}
		note(n, n.innerAlike())
	}
	for _, n := range g.unshared() {
		note(n, errNotShared)
	}
	g.byDefault = byDefault
	p.checkPatterns(note)
	p.cut()
	for _, s := range p.Subs {
		if len(s.Stores) > 0 {
			note(s.Stores[0], p.placedAlike(s))
		}
		for _, n := range s.Repartitions {
			if p.feedsItself(n) {
				note(n, errors.New("what is read from its topic meets what is written to it, as by Merge, so that event time would wait "+
					"for itself: write to a topic of your own instead, and read that; or, of tables that meet what is made of them, let one go "+
					"through a topic of its own: Updates, Repartition, ToTable"))
			}
		}
	}
	return p, errors.Join(errs...)
}

// Prepare readies the serdes of all topics or, if dry, finds out whether that would
// succeed. It returns all errors, joined; those that pass, only if there are no others.
func (p *Plan) Prepare(ctx context.Context, dry bool) error {
	var lasting, passing []error
	for _, n := range p.Nodes {
		if n.Prepare == nil {
			continue
		}
		for _, err := range n.Prepare(ctx, dry) {
			switch {
			case err == nil:
			case flow.Passes(err):
				passing = append(passing, err)
			default:
				lasting = append(lasting, fmt.Errorf("%s: %s %s: %w", n.Where, n.Op, n.Name, err))
			}
		}
	}
	if len(lasting) > 0 {
		return errors.Join(lasting...)
	}
	return errors.Join(passing...)
}

// reader returns the sub-topology that reads the repartition topic that sink
// writes.
func (p *Plan) reader(sink *Node) *Sub {
	for _, s := range p.Subs {
		if slices.Contains(s.Sources, sink.Twin) {
			return s
		}
	}
	return nil
}

// reaches reports whether records can pass from one sub-topology to another.
func (p *Plan) reaches(from, to *Sub) bool {
	seen := map[*Sub]bool{}
	var visit func(s *Sub) bool
	visit = func(s *Sub) bool {
		if s == nil || seen[s] {
			return false
		}
		seen[s] = true
		return s == to || slices.ContainsFunc(s.Repartitions, func(n *Node) bool { return visit(p.reader(n)) })
	}
	return visit(from)
}

// Upstream returns the nodes that records pass on their way to n, which is the
// first, also those before repartition topics.
func (p *Plan) Upstream(n *Node) []*Node {
	list := []*Node{n}
	for i := 0; i < len(list); i++ {
		before := list[i].Parents
		if list[i].Kind == RepartitionSource {
			before = []*Node{list[i].Twin}
		}
		for _, b := range before {
			if !slices.Contains(list, b) {
				list = append(list, b)
			}
		}
	}
	return list
}

// HasDatabases reports whether databases hold some of the results.
func (p *Plan) HasDatabases() bool {
	return slices.ContainsFunc(p.Subs, func(s *Sub) bool { return len(s.Databases) > 0 })
}

// FeedsWindows reports whether the watermark of a sub-topology's tasks closes
// windows, sessions or those of joins, here or behind repartition topics.
func (p *Plan) FeedsWindows(s *Sub) bool {
	return slices.ContainsFunc(p.Subs, func(to *Sub) bool {
		return p.reaches(s, to) && slices.ContainsFunc(to.Stores, func(n *Node) bool { return n.Store.Window != "" })
	})
}

// ChangelogTopic is the name of the changelog topic of a store or a database.
func (p *Plan) ChangelogTopic(n *Node) string { return p.App + "-" + n.Name + "-changelog" }

// RepartitionTopic is the name of the repartition topic of either of its ends.
func (p *Plan) RepartitionTopic(n *Node) string { return p.App + "-" + n.Topic + "-repartition" }

// TopicOf is the full name of the topic that a source or sink is about.
func (p *Plan) TopicOf(n *Node) string {
	if n.Kind == RepartitionSink || n.Kind == RepartitionSource {
		return p.RepartitionTopic(n)
	}
	return n.Topic
}

// Writer returns the sub-topology that writes the repartition topic that source
// reads.
func (p *Plan) Writer(source *Node) *Sub {
	for _, s := range p.Subs {
		if slices.Contains(s.Repartitions, source.Twin) {
			return s
		}
	}
	return nil
}

// Fingerprint changes when sub-topologies, their topics or their stores do.
func (p *Plan) Fingerprint() string {
	h := sha256.New()
	for _, s := range p.Subs {
		for _, list := range [][]*Node{s.Sources, s.Stores, s.Repartitions, s.Databases} {
			for _, n := range list {
				fmt.Fprintf(h, "%d %d %s %s %d\n", s.ID, n.Kind, n.Op, p.TopicOf(n)+n.Name, n.Partitions)
			}
		}
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
}

// cut finds the sub-topologies. Nodes are numbered in the order in which they
// were described. A parent may have been described after its child, as the
// aggregation whose late records were asked for first.
func (p *Plan) cut() {
	root := make([]int, len(p.Nodes))
	for i := range root {
		root[i] = i
	}
	var find func(i int) int
	find = func(i int) int {
		if root[i] != i {
			root[i] = find(root[i])
		}
		return root[i]
	}
	for i, n := range p.Nodes {
		for _, parent := range slices.Concat(n.Parents, n.Shares) {
			if a, b := find(parent.ID), find(i); a != b {
				root[max(a, b)] = min(a, b)
			}
		}
	}
	subs := map[int]*Sub{}
	for i, n := range p.Nodes {
		if n.Kind == Global {
			p.Globals, p.subs = append(p.Globals, n), append(p.subs, nil)
			continue
		}
		r := find(i)
		if subs[r] == nil {
			subs[r] = &Sub{
				ID: int32(len(subs)), Holds: map[int]int64{}, FlushFirst: map[int][]int{}, InTurn: map[int]bool{}, below: map[int][]*Node{},
			}
			p.Subs = append(p.Subs, subs[r])
		}
		subs[r].add(n)
		p.subs = append(p.subs, subs[r])
	}
	slices.SortFunc(p.Subs, func(a, b *Sub) int { return cmp.Compare(a.ID, b.ID) })
	seen := make([]bool, len(p.Nodes))
	for _, n := range p.Nodes {
		if n.Kind != Global {
			p.inherit(n, seen)
		}
	}
	for _, n := range p.Nodes {
		if n.HoldsBack {
			p.subs[n.ID].keepOrder(n)
		}
	}
	for _, s := range p.Subs {
		for _, source := range s.Sources {
			s.findUnread(source)
		}
	}
	p.setAside()
	p.assignStages()
}

// inherit lets a node know what holds back the watermark above it, and what is
// to be flushed before it: parents first.
func (p *Plan) inherit(n *Node, seen []bool) {
	if seen[n.ID] {
		return
	}
	seen[n.ID] = true
	for _, parent := range n.Parents {
		p.inherit(parent, seen)
	}
	p.subs[n.ID].inherit(n)
}

func (s *Sub) add(n *Node) {
	switch n.Kind {
	case Source, RepartitionSource:
		s.Sources = append(s.Sources, n)
	case Stateful:
		s.Stores = append(s.Stores, n)
	case Sink:
		s.Sinks = append(s.Sinks, n)
	case RepartitionSink:
		s.Repartitions = append(s.Repartitions, n)
	case Database:
		s.Databases = append(s.Databases, n)
	}
}

func (s *Sub) inherit(n *Node) {
	defer s.share(n)
	// A node's watermark is behind by what all that is upstream of it holds
	// back; where streams meet, by the longest.
	for _, parent := range n.Parents {
		s.below[parent.ID] = append(s.below[parent.ID], n)
		s.Holds[n.ID] = max(s.Holds[n.ID], s.Holds[parent.ID]+parent.Hold)
		for _, up := range s.FlushFirst[parent.ID] {
			s.flushBefore(n.ID, up)
		}
		if parent.FromUpdates {
			s.flushBefore(n.ID, parent.Parents[0].ID)
		}
		if parent.HoldsBack {
			s.flushBefore(n.ID, parent.ID)
		}
	}
}

func (s *Sub) flushBefore(n, up int) {
	if !slices.Contains(s.FlushFirst[n], up) {
		s.FlushFirst[n] = append(s.FlushFirst[n], up)
	}
}

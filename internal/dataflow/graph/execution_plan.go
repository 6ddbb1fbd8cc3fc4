package graph

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A Plan is a validated topology, split into sub-topologies.
type Plan struct {
	App   string // prefix of the group ID, internal topic names and transactional IDs
	Subs  []*Sub
	Names []string // node names, by ID
	Nodes []*Node

	Globals []*Node // global tables
	Slice   *Slice  // nil unless this is the plan of a side run
	SQL     SQLFiles

	// Decisions about existing state, from the topology and the settings.
	Dropped          []string             // stores ("name") and fields ("name:field") that may be abandoned
	ResumeWatermarks map[string]time.Time // for tasks whose offsets have no metadata, by task ID such as "0_1", or AllTasks

	ForcedCombining func() flow.Combining // nil except in tests

	subs       []*Sub // by node ID
	codec      CodecFunc
	savesInput *sync.Map // by node ID; see SavesInput
}

// AllTasks is the key in Plan.ResumeWatermarks for the tasks that have no entry of their own.
const AllTasks = "*"

// SubOf returns the sub-topology that a node is part of; nil for global tables.
func (p *Plan) SubOf(n *Node) *Sub { return p.subs[n.ID] }

// A Sub is a sub-topology: a set of operators that are connected without an intermediate topic.
type Sub struct {
	ID           int32
	Sources      []*Node
	Stores       []*Node // upstream first
	Sinks        []*Node
	Repartitions []*Node       // repartition sinks
	Databases    []*Node       // database sinks
	Delays       map[int]int64 // by node: lag of its input watermark behind the task's, in ms
	FlushFirst   map[int][]int // by source or stateful node: the nodes to flush before it reads or fires
	Synchronous  map[int]bool  // nodes that must not buffer records; see keepOrder

	LastStage   int            // 0 unless it reads a feedback topic: see assignStages
	Stages      map[int]int    // by node
	TopicStages map[string]int // by input topic

	Ordered               bool  // a node depends on the order of its records, or writes an ordered topic
	OrderedDeadlines      bool  // it matters between which records its event-time deadlines fire
	FeedsOrderedDeadlines bool  // an ordered topic leads to a sub-topology with this flag or with OrderedDeadlines
	Bound                 int64 // least lag of its watermark, in ms: the bound of a source topic plus the delays on the way

	Overtakes map[int][]*Node // by source or store; see findOvertaking

	children map[int][]*Node // by node ID
	readers  map[int][]*Node // by store: the nodes whose output looks up its rows; see delayExpiry
}

// HasState reports whether an app needs a state directory.
func (p *Plan) HasState() bool { return len(p.Globals) > 0 || p.HasStores() }

// HasStores reports whether any sub-topology has a state store.
func (p *Plan) HasStores() bool {
	return slices.ContainsFunc(p.Subs, func(s *Sub) bool { return len(s.Stores) > 0 })
}

// Build validates the graph and splits it into sub-topologies. It returns all errors, joined. defaultPolicy applies to
// operators without an error policy.
func (g *Graph) Build(app string, defaultPolicy *flow.Policy) (*Plan, error) {
	errs := slices.Clone(g.errs)
	if err := ValidName(app); err != nil {
		errs = append(errs, fmt.Errorf("invalid topology name: %w", err))
	}
	report := func(n *Node, err error) {
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %s %s: %w", n.Where, n.Op, n.Name, err))
		}
	}
	if len(g.Nodes) == 0 {
		errs = append(errs, errors.New("the topology is empty: add a source"))
	}
	p := &Plan{App: app, Nodes: g.Nodes, SQL: g.SQL, ForcedCombining: g.ForcedCombining, codec: g.Codec, savesInput: &sync.Map{}}
	for _, n := range g.Nodes {
		if n.Policy == nil || n.Policy == g.defaultPolicy {
			n.Policy = defaultPolicy
		}
		if n.Kind != Sink && n.Kind != RepartitionSink && n.Kind != Database && n.Kind != Global && !n.used {
			report(n, errors.New(cmp.Or(n.Unused, "the operator's output is unused: write it to a topic with To")))
		}
		if n.Check != nil {
			report(n, n.Check(n))
		}
		report(n, n.checkInnerKey())
	}
	errs = append(errs, g.resolveNames(p)...)
	for _, n := range g.unusedSharedStores() {
		report(n, errSharedStoreUnused)
	}
	for _, n := range g.Nodes { // after the checks, in which processors declare their global tables
		if n.Kind == Global && !n.used && len(g.ReadersOf(n)) == 0 {
			report(n, errors.New(cmp.Or(n.Unused, "the global table is never used")))
		}
	}
	g.defaultPolicy = defaultPolicy
	p.checkPatterns(report)
	p.split()
	if errors.Join(errs...) == nil {
		p.markSagaStarts()
		for _, n := range p.Nodes {
			report(n, n.checkTimeAndOrder())
		}
	}
	for _, s := range p.Subs {
		if len(s.Stores) > 0 {
			report(s.Stores[0], p.checkPartitioners(s))
		}
		for _, n := range s.Repartitions {
			if p.feedsItself(n) {
				report(n, errors.New("a repartitioned stream is combined with its own input (for example, by Merge), so the "+
					"watermark could never advance; write to a regular topic and read it back instead. To join a "+
					"table with a table derived from it, first call Updates, Repartition, ToTable on one of them"))
			}
		}
	}
	return p, errors.Join(errs...)
}

// resolveNames applies renames, drops and backfills. It runs after the nodes' checks, which may replace a store's descriptor.
func (g *Graph) resolveNames(p *Plan) []error {
	errs := g.applyRenames()
	p.nameEditTopics()
	for _, n := range g.Nodes {
		p.Names = append(p.Names, n.Name)
	}
	for _, check := range g.AfterCheck {
		errs = append(errs, check())
	}
	dropped, dropErrs := g.resolveDrops()
	p.Dropped = dropped
	return slices.Concat(errs, dropErrs, g.resolveBackfills(), g.resolveAnnotations(), g.resolveAnyOrder())
}

// Prepare initializes the serdes of all topics; if dry is set, it only checks that this would succeed. It returns all
// permanent errors joined or, if there are none, all transient errors.
func (p *Plan) Prepare(ctx context.Context, dry bool) error {
	var permanent, transient []error
	for _, n := range p.Nodes {
		if n.Prepare == nil {
			continue
		}
		for _, err := range n.Prepare(ctx, dry) {
			switch {
			case err == nil:
			case flow.IsTransient(err):
				transient = append(transient, err)
			default:
				permanent = append(permanent, fmt.Errorf("%s: %s %s: %w", n.Where, n.Op, n.Name, err))
			}
		}
	}
	if len(permanent) > 0 {
		return errors.Join(permanent...)
	}
	return errors.Join(transient...)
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

// Upstream returns n followed by all nodes upstream of it, across repartition topics.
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

// HasDatabases reports whether the topology has a database sink.
func (p *Plan) HasDatabases() bool {
	return slices.ContainsFunc(p.Subs, func(s *Sub) bool { return len(s.Databases) > 0 })
}

// FeedsWindows reports whether a sub-topology's watermark closes any aggregation, session or join window, directly or
// through repartition topics.
func (p *Plan) FeedsWindows(s *Sub) bool {
	return slices.ContainsFunc(p.Subs, func(to *Sub) bool { return p.reaches(s, to) && slices.ContainsFunc(to.Stores, (*Node).ClosesRows) })
}

// FollowsClock reports whether the wall clock advances a sub-topology's event time while all input is idle: every source that
// drives its watermark, directly or through repartition topics, uses AdvanceWhenIdle.
func (p *Plan) FollowsClock(s *Sub) bool {
	return !slices.ContainsFunc(p.drivers(s), func(n *Node) bool { return n.Kind == Source && !n.LookupOnly && !n.Reader.Strategy.Advances() })
}

// drivers returns the sources of a sub-topology, and those of the writers from which it takes its watermark.
func (p *Plan) drivers(s *Sub) []*Node {
	return closure(s.Sources, func(n *Node) []*Node {
		if n.Kind != RepartitionSource || n.LookupOnly {
			return nil
		}
		return p.Writer(n).Sources
	})
}

// MovedByClock reports whether the wall clock can advance the event time of a node: that of its own sub-topology, or that of the
// writers of a repartition topic upstream.
func (p *Plan) MovedByClock(n *Node) bool {
	return slices.ContainsFunc(closure([]*Node{n}, p.drivingWriters), func(up *Node) bool { return p.FollowsClock(p.SubOf(up)) })
}

// HasUntimedTombstones reports whether a source may read tombstones that have a Kafka timestamp instead of an event time,
// because they come from a topic with a timestamp extractor.
func (p *Plan) HasUntimedTombstones(source *Node) bool {
	upstream := p.Upstream(source)
	return slices.ContainsFunc(p.Nodes, func(n *Node) bool {
		if n.Redeclared != nil {
			return n.Redeclared.ValueTime && slices.Contains(upstream, n.Parents[0])
		}
		return n.Reader != nil && n.Reader.ValueTime && slices.Contains(upstream, n)
	})
}

// ChangelogTopic returns the changelog topic name of a state store or database sink.
func (p *Plan) ChangelogTopic(n *Node) string { return p.App + "-" + n.Name + "-changelog" }

// RepartitionTopic returns the topic name of a repartition sink or source.
func (p *Plan) RepartitionTopic(n *Node) string { return p.App + "-" + n.Topic + "-repartition" }

// TopicOf returns the full topic name of a source or sink.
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

// Fingerprint returns a hash of the sub-topologies, their topics and their stores.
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

// split finds the sub-topologies and computes the planner's fields. Node IDs are in declaration order, which is not
// topological: a stream of late records can be declared before its aggregation.
func (p *Plan) split() {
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
		for _, parent := range slices.Concat(n.Parents, n.SharedStores) {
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
				ID: int32(len(subs)), Delays: map[int]int64{}, FlushFirst: map[int][]int{}, Synchronous: map[int]bool{},
				children: map[int][]*Node{},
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
		if n.Buffers() {
			p.subs[n.ID].keepOrder(n)
		}
	}
	for _, s := range p.Subs {
		s.delayExpiry(filter(p.Nodes, func(n *Node) bool { return p.SubOf(n) == s }))
		for _, source := range s.Sources {
			s.markSkipDecode(source)
		}
	}
	p.markLookupOnly()
	p.assignStages()
	p.findBounds()
	p.markOrder()
	p.markCombining()
}

// inherit computes the watermark lag and flush dependencies of n, visiting its parents first.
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
	defer s.linkSharedStores(n)
	// Watermark lag accumulates along a path. A node with several inputs takes the maximum.
	for _, parent := range n.Parents {
		s.children[parent.ID] = append(s.children[parent.ID], n)
		s.Delays[n.ID] = max(s.Delays[n.ID], s.Delays[parent.ID]+parent.Delay)
		s.inheritFlushes(n, parent)
		if parent.FromUpdates {
			s.flushBefore(n.ID, parent.Parents[0].ID)
		}
		if parent.Buffers() || parent.Combines {
			s.flushBefore(n.ID, parent.ID)
		}
	}
}

// inheritFlushes makes n wait for the same flushes as from, except its own.
func (s *Sub) inheritFlushes(n, from *Node) {
	for _, up := range s.FlushFirst[from.ID] {
		if up != n.ID {
			s.flushBefore(n.ID, up)
		}
	}
}

func (s *Sub) flushBefore(n, up int) {
	if !slices.Contains(s.FlushFirst[n], up) {
		s.FlushFirst[n] = append(s.FlushFirst[n], up)
	}
}

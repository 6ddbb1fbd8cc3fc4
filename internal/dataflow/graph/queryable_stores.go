package graph

import (
	"fmt"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/store"
)

// Stores describes the state stores and global tables for interactive queries. tasks returns the task count of a
// sub-topology.
func (p *Plan) Stores(tasks func(*Sub) int32) (stores []query.Store) {
	for _, sub := range p.Subs {
		for _, n := range sub.Stores {
			s := query.Store{Name: n.Name, Sub: int(sub.ID), Partitions: tasks(sub), Codec: n.Codec, ExtractValue: n.QueryValue}
			s.Declared, s.Variables = n.Declared(), n.queryVariables()
			s.Kinds, s.RejectReason = n.queryKinds()
			place, suffixLen := sub.partitionerOf(n)
			s.PartitionOf = func(key []byte) (int32, error) { return place(key[:max(0, len(key)-suffixLen)], s.Partitions) }
			s.PartitionIsHint = !sub.placesOwnKeys()
			if n.isVersioned() {
				s.HistoryRetention = n.Store.TTL
			}
			stores = append(stores, s)
		}
	}
	for _, n := range p.Globals {
		stores = append(stores, query.Store{
			Name: n.Name, Declared: n.Name, Partitions: 1, Global: true, Codec: n.Codec, Kinds: []query.Kind{query.Get, query.Range},
			PartitionOf: func([]byte) (int32, error) { return 0, nil },
		})
	}
	return stores
}

// placesOwnKeys reports whether the app itself has partitioned all input of the sub-topology, with one partitioner.
func (s *Sub) placesOwnKeys() bool {
	for _, n := range s.dataSources() {
		if n.Kind != RepartitionSource || n.Partitioner != s.Sources[0].Partitioner || n.partitionerName() != s.Sources[0].partitionerName() {
			return false
		}
	}
	return true
}

// RejectsQueries reports whether the store of n supports no kind of query.
func (n *Node) RejectsQueries() bool {
	kinds, _ := n.queryKinds()
	return len(kinds) == 0
}

// queryKinds returns the kinds of query that a store supports, or the reason why it supports none.
func (n *Node) queryKinds() (kinds []query.Kind, unsupported string) {
	switch {
	case n.Pieces != nil:
		return []query.Kind{query.Entries, query.TaskEntries}, ""
	case n.Codec == nil, n.Store.Kind == store.Processing: // a processor with only timers
		return nil, fmt.Sprintf("store %s is internal to %s (%s) and cannot be queried: materialize the operator's output as a "+
			"table, for example with ToTable", n.Name, n.Op, n.Where)
	case strings.HasSuffix(n.Store.Window, store.BySlices):
		return nil, fmt.Sprintf("store %s holds slices of overlapping windows and cannot be queried"+remedy.List(
			"call Queried on the table to store whole windows",
			"materialize its final results as a table",
		), n.Name)
	case n.Store.Kind == store.SlidingKind, n.Store.Kind == store.GrowingKind:
		return nil, fmt.Sprintf("store %s holds partial aggregates, not whole windows, and cannot be queried: materialize its "+
			"final results as a table", n.Name)
	case n.Store.Kind == "window", n.Store.Kind == "session":
		return []query.Kind{query.Windows, query.All}, ""
	case n.isVersioned():
		return []query.Kind{query.Get, query.Versions, query.Range}, ""
	}
	return []query.Kind{query.Get, query.Range}, ""
}

// A Leg is one sub-topology on the path to a store. Onward lists its repartition topics that lead toward the store.
type Leg struct {
	Sub    *Sub
	Onward []string
}

// PathTo lists the sub-topologies that feed to, upstream first and ending with to itself.
func (p *Plan) PathTo(to *Sub) (legs []Leg) {
	seen := map[*Sub]bool{}
	var visit func(s *Sub)
	visit = func(s *Sub) {
		if seen[s] {
			return
		}
		seen[s] = true
		for _, source := range s.Sources {
			if source.Kind == RepartitionSource {
				visit(p.Writer(source))
			}
		}
		leg := Leg{Sub: s}
		for _, n := range s.Repartitions {
			if next := p.reader(n); next != nil && p.reaches(next, to) {
				leg.Onward = append(leg.Onward, p.RepartitionTopic(n))
			}
		}
		legs = append(legs, leg)
	}
	visit(to)
	return unroll(legs)
}

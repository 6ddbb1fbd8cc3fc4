package graph

import (
	"fmt"
	"strings"

	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/state"
)

// Stores lists the stores of tasks, and global tables, as they look to those who ask for state. tasks is how many tasks a
// sub-topology has.
func (p *Plan) Stores(tasks func(*Sub) int32) (stores []query.Store) {
	for _, sub := range p.Subs {
		for _, n := range sub.Stores {
			s := query.Store{Name: n.Name, Sub: int(sub.ID), Partitions: tasks(sub), Codec: n.Codec, Pieces: n.Pieces, Shown: n.Shown}
			s.Kinds, s.Refuses = n.asked()
			place, cut := sub.placeOf(n)
			s.Place = func(key []byte) (int32, error) { return place(key[:max(0, len(key)-cut)], s.Partitions) }
			s.PlaceIsHint = !sub.placesOwnKeys()
			if n.Store.Kind == state.Versions {
				s.Keeps = n.Store.TTL
			}
			stores = append(stores, s)
		}
	}
	for _, n := range p.Globals {
		stores = append(stores, query.Store{
			Name: n.Name, Partitions: 1, Everywhere: true, Codec: n.Codec, Kinds: []query.Kind{query.Get, query.Range},
			Place: func([]byte) (int32, error) { return 0, nil },
		})
	}
	return stores
}

// placesOwnKeys reports whether the app itself has partitioned all input of the sub-topology, with one partitioner.
func (s *Sub) placesOwnKeys() bool {
	for _, n := range s.Sources {
		if n.Kind != RepartitionSource || n.Partitioner != s.Sources[0].Partitioner || n.placedBy() != s.Sources[0].placedBy() {
			return false
		}
	}
	return true
}

// asked says what a store can be asked, or why nothing.
func (n *Node) asked() (kinds []query.Kind, refuses string) {
	switch {
	case n.Pieces != nil:
		return []query.Kind{query.Entries, query.TaskEntries}, ""
	case n.Codec == nil, n.Store.Kind == state.Processing: // which has timers only
		return nil, fmt.Sprintf("store %s is that of %s (%s), and no table: keep what it makes in one, as by ToTable", n.Name, n.Op, n.Where)
	case strings.HasSuffix(n.Store.Window, state.BySlices):
		return nil, fmt.Sprintf("store %s keeps parts of overlapping windows, and not the windows: "+
			"say Queried of the table, which keeps them whole, or keep its final results in a table", n.Name)
	case n.Store.Kind == state.SlidingKind, n.Store.Kind == state.GrowingKind:
		return nil, fmt.Sprintf("store %s keeps what its windows are made of, and not the windows: keep its final results in a table", n.Name)
	case n.Store.Kind == "window", n.Store.Kind == "session":
		return []query.Kind{query.Windows, query.All}, ""
	case n.Store.Kind == state.Versions:
		return []query.Kind{query.Get, query.Versions, query.Range}, ""
	}
	return []query.Kind{query.Get, query.Range}, ""
}

// A Leg is a sub-topology that records pass on their way to a store, and the repartition topics that lead them on.
type Leg struct {
	Sub    *Sub
	Onward []string
}

// Way lists the sub-topologies that lead to another one, upstream first. The last is that one itself.
func (p *Plan) Way(to *Sub) (legs []Leg) {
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

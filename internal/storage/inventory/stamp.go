package inventory

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// A Stamp records how the rows of a store were computed, which their encoding does not show. A release may use the rows only if it
// needs the same stamp, or declares what becomes of the difference.
//
// An entry without a stamp gets that of the next topology that starts.
type Stamp struct {
	Op      string   `json:"op"`                // see graph.Operation
	Lineage string   `json:"lineage,omitempty"` // of a view; see graph.Node.Lineage
	Order   string   `json:"order,omitempty"`   // of a ranking; see graph.Ranking
	Sides   []string `json:"sides,omitempty"`   // of a stream-stream join; see graph.Node.JoinSides
	Timers  []string `json:"timers,omitempty"`  // those that the processor declares; Topic.Pieces also has all earlier ones

	// Of a join whose Sides are equal; see graph.Node.JoinBranches.
	Branches    []string `json:"branches,omitempty"`
	FirstBranch string   `json:"first_branch,omitempty"`

	Aggregates map[string]string `json:"aggregates,omitempty"` // see graph.Node
}

// StampOf returns the stamp of a store as the topology computes it.
func StampOf(n *graph.Node) *Stamp {
	s := &Stamp{Op: n.Op.Name, Sides: n.JoinSides(), Aggregates: n.Aggregates}
	if n.Signature == "" { // otherwise that tells the inputs apart
		s.Branches, s.FirstBranch = n.JoinBranches()
	}
	if n.MirrorsTopic() { // a table keeps its rows when it is rewritten with ToTable, to get a TTL for example
		s.Op = graph.OpToTable.Name
	}
	if n.IsView() {
		s.Lineage = n.Lineage()
	}
	if ranking := n.Rows.Ranking; ranking != nil {
		s.Order = ranking.Order
	}
	for _, name := range slices.Sorted(maps.Keys(n.Store.Pieces)) {
		if IsTimer(n.Store.Pieces[name].Kind) {
			s.Timers = append(s.Timers, name)
		}
	}
	return s
}

// IsTimer reports whether a kind of state variable holds deadlines that the processor has set. A schedule does not: it starts itself.
func IsTimer(kind string) bool { return kind == "timer" || kind == "wall-timer" }

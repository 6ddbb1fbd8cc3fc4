package stream

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/state"
)

// Global gives the processor read access to the global table g, like broadcast state in Flink. Process and the callbacks of timers and
// schedules see the rows that [Stream.JoinGlobal] would see at that moment: the table is loaded before the first call, and later changes
// apply as they arrive, without regard to event time. A change does not call the processor.
//
// Call [Topology.GlobalTable] outside of the processor's constructor. The table is not part of the processor's state, so it needs
// neither a record key nor a repartition. A backfill through the processor needs [CurrentRows].
func (op *Operator) Global[K, V any](g GlobalTable[K, V]) *state.Global[K, V] {
	reader := &operator.GlobalReader[K, V]{}
	if g.top == op.top {
		reader.Name = g.n.Name
		op.globals = append(op.globals, globalTableRef{g.n, reader})
	} else {
		op.errs = append(op.errs, errForeignGlobal)
	}
	return (*state.Global[K, V])(store.NewGlobalHandle[K, V](reader, g.key))
}

var errForeignGlobal = errors.New("the global table belongs to another topology or was not created by Topology.GlobalTable")

// globalTableRef is a processor's reference to a GlobalTable.
type globalTableRef struct {
	node   *graph.Node
	reader interface {
		Open(flow.Global, *operator.Call)
	}
}

// linkGlobals records the processor's global tables in its node. declared is the number of nodes before the constructor ran; later ones are
// not part of the plan.
func (op *Operator) linkGlobals(declared int) error {
	var tables []*graph.Node
	for _, g := range op.globals {
		if g.node.ID >= declared {
			return fmt.Errorf("global table %s is declared in the processor's constructor: call GlobalTable before Process, and use "+
				"its result in the constructor", g.node.Name)
		}
		if !slices.Contains(tables, g.node) {
			tables = append(tables, g.node)
		}
	}
	op.node.Globals = tables
	return nil
}

// openGlobals connects the processor of a task to the global tables of its instance.
func (op *Operator) openGlobals(t *flow.Env, call *operator.Call) error {
	for _, g := range op.globals {
		if !slices.Contains(op.node.Globals, g.node) {
			return fmt.Errorf("the constructor of processor %s did not declare global table %s when Build called it: it must declare the "+
				"same tables in every call", op.node.Name, g.node.Name)
		}
		g.reader.Open(t.Globals[g.node.ID], call)
	}
	return nil
}

package stream

import (
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

func init() { graph.Of = func(top any) *graph.Graph { return top.(*Topology).graph } }

// Locate sets the location of the operators and declarations that are added from now on, such as "job.sql:12". Errors, "streamrun
// describe" and the console show it instead of the calling Go code, which an empty location selects again. For a location in a .sql
// file, messages give their remedies in SQL.
func (top *Topology) Locate(where string) { top.graph.Location = where }

// Signature describes how the data of the state store or repartition topic called name is computed, where its Go types do not show
// that. The inventory records the text. A release with another text, or without one, is refused unless the data is empty or
// [Topology.Backfill] replaces it. Data that has no signature yet gets the first one that is deployed.
func (top *Topology) Signature(name, text string) { top.graph.Sign(name, text) }

// Derived declares that the state store called name is right only if it has seen every change of its input, like a processor that applies
// the retractions of [Changes]. It applies to a stateful processor, ToTable and ToVersionedTable.
//
// As with an aggregate of a table, a release is refused if the store is new or has missed changes while the stores upstream hold rows,
// unless [Topology.Backfill] fills it. The backfill may pass it only the present rows of a table, as insertions. A derived table without
// a store upstream follows the rule of [Topology.Table] instead, and such a processor may start empty.
//
// Adding or removing a stateless operator upstream is refused too, unless the store has a [Topology.Signature], which then decides.
// Build rejects a derived processor under [AtLeastOnce].
func (top *Topology) Derived(name string) { top.graph.Derive(name) }

// ComputedOutput declares that the records of Emit and Delete are computed from the processor's state, and so have no origin, like the
// updates of a table. If one fails downstream, its dead letter cannot be redriven, because later output may have superseded it.
func (op *Operator) ComputedOutput() { op.computed = true }

// withoutOrigin detaches the records that it passes to next from the input record.
func withoutOrigin[K, V any](next flow.Push[K, V]) flow.Push[K, V] {
	return func(c *flow.Context, k K, v V) {
		source, headers := c.Source, c.Headers
		c.Source, c.Headers = nil, flow.WithoutMarks(headers)
		next(c, k, v)
		c.Source, c.Headers = source, headers
	}
}

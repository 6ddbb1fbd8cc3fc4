package stream

import (
	"encoding/json"
	"fmt"
	"reflect"

	"google.golang.org/protobuf/proto"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/internal/query/jsonview"
)

// Editable lets operators change the table's rows with "streamrun state set", "delete" and "import", and returns the table. It
// applies to tables from [Topology.Table] and [Stream.ToTable], and to the aggregations of a stream without a window.
//
// The app creates the topic <app>-<store>-edits and reads it before its other inputs. An edit takes effect like any other change of
// the row: [Table.Updates], joins and groupings follow, under the app's processing guarantee. Edits do not affect event time.
//
// Adding or removing the call changes the inputs of the tasks, so all instances must be stopped for that deployment.
func (t Table[K, V]) Editable[_ OnDemand]() Table[K, V] {
	e := &graph.Editor{Value: reflect.TypeFor[V](), ParseValue: t.h.top.valueSerde(typeOf[V]()).parse}
	t.h.top.makeEditable(t.out.node, t.out.isStored(), e)
	return t
}

func (top *Topology) makeEditable(table *graph.Node, stored bool, e *graph.Editor) {
	if !stored || !table.CanBeEdited() {
		top.graph.Errorf("Editable does not apply to %s %s (%s), whose rows are windowed, versioned or derived from other tables; "+
			"call it on a table from Table or ToTable, or on a Count, Reduce or Aggregate of a stream", table.Op, table.Name, table.Where)
		return
	}
	if table.Editor != nil {
		return
	}
	if e.Value.Implements(reflect.TypeFor[proto.Message]()) {
		e.Value = nil
	}
	source, conflicts := top.graph.AddEdits(table, e)
	source.Key, source.Value, conflicts.Key, conflicts.Value = "bytes", "json", "bytes", "json"
	render := func(value []byte) (json.RawMessage, error) {
		v, err := table.Codec.Value(value)
		if err != nil {
			return nil, err
		}
		return jsonview.Marshal(v)
	}
	source.Reader = &graph.Reader{Open: func(task *flow.Env) (flow.Source, error) {
		topic, err := task.Out.Topic(conflicts.Topic)
		if err != nil {
			return nil, fmt.Errorf("cannot open the conflicts topic of editable table %s: %w", table.Declared(), err)
		}
		return &operator.EditSource{Table: int32(table.ID), Conflicts: topic, Render: render}, nil
	}}
}

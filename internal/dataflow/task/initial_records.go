package task

import (
	"fmt"
	"reflect"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// An initial record has no offset that could be committed. It is processed exactly once because it leaves a row, in the same transaction
// as its output, and only a store without rows receives it.

// findInitialRecords lists the stores that must receive their graph.InitialRecord before any input.
func (t *Task) findInitialRecords() error {
	plan := t.cfg.Plan
	for _, o := range t.ops {
		if o.node.Initial == nil || plan.Slice != nil && plan.Slice.Copied[o.node.ID] {
			continue
		}
		owner, err := t.ownerOfInitialRecord(o.node)
		isDue := err == nil && owner == t.ID.Partition
		if isDue {
			err = o.Each(func(any, window.Span, any) bool {
				isDue = false
				return false
			})
		}
		if err != nil {
			return fmt.Errorf("task %v: store %s: %w", t.ID, o.node.Name, err)
		}
		if isDue {
			t.uninitialized = append(t.uninitialized, o)
		}
	}
	return nil
}

func (t *Task) ownerOfInitialRecord(store *graph.Node) (partition int32, _ error) {
	plan := t.cfg.Plan
	source, reader, _ := plan.KeySource(store)
	if s := plan.Slice; s != nil { // the source may be the changelog of a copied table, whose reader places no keys
		_, reader, _ = s.Whole.KeySource(s.Whole.Nodes[store.ID])
	}
	return reader.Place([]byte(store.Initial.Key), t.cfg.Partitions(plan.TopicOf(source)))
}

// pushInitialRecords goes downstream first, so that each store is still empty.
func (t *Task) pushInitialRecords() error {
	c := &t.ctx
	for i := len(t.uninitialized) - 1; i >= 0 && c.Err == nil; i-- {
		n := t.uninitialized[i].node
		c.Time, c.Carried = flow.InitialTime, watermark.None
		arguments := []reflect.Value{reflect.ValueOf(c), reflect.ValueOf(n.Initial.Key), reflect.ValueOf(n.Initial.Value)}
		reflect.ValueOf(t.flow.InitialPush[n.ID]).Call(arguments)
	}
	t.uninitialized, t.mustCommit = nil, true
	return c.Err
}

package task

import (
	"fmt"
	"reflect"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/window"
)

// An initial record has no offset that could be committed. It is processed exactly once because it leaves a row, in the same transaction
// as its output, and only a store without rows receives it.

// initialRecords lists the stores that must receive their graph.InitialRecord before any input, upstream first.
type initialRecords []*graph.Node

func (r *initialRecords) find(cfg *Config, ops []*op) error {
	plan := cfg.Plan
	for _, o := range ops {
		if o.node.Initial == nil || plan.Slice != nil && plan.Slice.Copied[o.node.ID] {
			continue
		}
		owner, err := ownerOfInitialRecord(cfg, o.node)
		isDue := err == nil && owner == cfg.ID.Partition
		if isDue {
			err = o.Each(func(any, window.Span, any) bool {
				isDue = false
				return false
			})
		}
		if err != nil {
			return fmt.Errorf("task %v: store %s: %w", cfg.ID, o.node.Name, err)
		}
		if isDue {
			*r = append(*r, o.node)
		}
	}
	return nil
}

func ownerOfInitialRecord(cfg *Config, store *graph.Node) (partition int32, _ error) {
	plan := cfg.Plan
	source, reader, _ := plan.KeySource(store)
	if s := plan.Slice; s != nil { // the source may be the changelog of a copied table, whose reader places no keys
		_, reader, _ = s.Whole.KeySource(s.Whole.Nodes[store.ID])
	}
	return reader.Place([]byte(store.Initial.Key), cfg.Partitions(plan.TopicOf(source)))
}

// push goes downstream first, so that each store is still empty.
func (r initialRecords) push(c *flow.Context) error {
	for i := len(r) - 1; i >= 0 && c.Err == nil; i-- {
		n := r[i]
		c.Time, c.Carried = flow.InitialTime, eventtime.None
		arguments := []reflect.Value{reflect.ValueOf(c), reflect.ValueOf(n.Initial.Key), reflect.ValueOf(n.Initial.Value)}
		reflect.ValueOf(c.Env.InitialPush[n.ID]).Call(arguments)
	}
	return c.Err
}

package describe

import (
	"slices"
	"time"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/watermark"
)

// A job that was built with an older Weir describes less of itself. This file infers the rest from the names of its operations.

// Properties returns what the operator does. They are zero if an older job binary names an unknown operation.
func (o Operator) Properties() graph.Properties {
	op := graph.OperationNamed(o.Op)
	if o.Stated != (graph.Properties{}) || op == nil {
		return o.Stated
	}
	if o.Store == nil {
		return op.With(graph.Options{Stateless: true})
	}
	mayHaveTimers := op == graph.OpProcess && (o.Timing == nil || !o.Timing.NoTimers)
	hasSessions := o.Store.Kind == graph.SessionKind
	return op.With(graph.Options{TTL: o.Store.TTL > 0, Windows: o.Store.Window != "", Timers: mayHaveTimers, Sessions: hasSessions})
}

// inferReplyTopic recognizes the operators that Saga.Run adds in a version without declarations: a processor whose second merged input is
// a topic that one of its own side outputs writes, and that is read with fixed options. It returns "" if o is no such processor.
func inferReplyTopic(all []Operator, o Operator) string {
	parent := func(o Operator, n int, op string) Operator {
		for _, p := range all {
			if n < len(o.Parents) && p.ID == o.Parents[n] && p.Op == op {
				return p
			}
		}
		return Operator{ID: -1}
	}
	source := parent(parent(parent(o, 0, "merge"), 1, "map"), 0, "source")
	writesTopic := func(sink Operator) bool {
		return sink.Op == "sink" && sink.Topic == source.Topic && parent(parent(sink, 0, "side"), 0, "process").ID == o.ID
	}
	if o.Store == nil || o.Store.Kind != store.Processing || source.Errors != "skip" || source.Watermarks != inferredWatermarks ||
		!slices.ContainsFunc(all, writesTopic) {
		return ""
	}
	return source.Topic
}

// inferredWatermarks describes the watermark strategy of the reply topic in those versions.
var inferredWatermarks = watermark.Bounded(0).Idle(5 * time.Second).String()

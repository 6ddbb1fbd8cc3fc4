package stream

import (
	"log/slog"
	"slices"

	"github.com/weirstream/weir/internal/data/callhooks"
	"github.com/weirstream/weir/internal/data/sagadef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/runtime/hooks"
)

func init() {
	hooks.PlanOf = func(topology any, app string) (*graph.Plan, error) {
		top := topology.(*Topology)
		if app == "" {
			app = top.graph.Name
		}
		return top.graph.Build(app, &flow.Policy{})
	}
	hooks.AppOf = func(topology any, plan *graph.Plan, router query.Router, runtime hooks.Runtime) any {
		top := topology.(*Topology)
		a := &App{log: slog.Default(), name: top.graph.Name, top: top, plan: plan, router: router, engine: runtime}
		a.started.Store(true)
		return a
	}
	sagadef.Declare = func(topology any, processor string, d *sagadef.Definition) {
		topology.(*Topology).graph.DeclareSaga(processor, d)
	}
	callhooks.SourcesOf = func(topology any, repartition string) []int {
		for _, n := range topology.(*Topology).graph.Nodes {
			if n.Kind == graph.RepartitionSource && n.Name == repartition {
				return sourcesOf(n)
			}
		}
		return nil
	}
	hooks.JobOf = func(app any) *command.Job { return app.(*App).onKafka.CommandJob() }
	hooks.Override = func(cfg any, r hooks.Replacements) { cfg.(*Config).testHooks = r }
}

func sourcesOf(n *graph.Node) (ids []int) {
	for upstream, i := []*graph.Node{n}, 0; i < len(upstream); i++ {
		node := upstream[i]
		if node.Kind == graph.Source {
			ids = append(ids, node.ID)
		}
		for _, up := range append(slices.Clip(node.Parents), node.Twin) {
			if up != nil && up != node.LookupTable && !slices.Contains(upstream, up) {
				upstream = append(upstream, up)
			}
		}
	}
	return ids
}

package stream

import (
	"log/slog"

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
	hooks.JobOf = func(app any) *command.Job { return app.(*App).onKafka.CommandJob() }
	hooks.Override = func(cfg any, r hooks.Replacements) { cfg.(*Config).testHooks = r }
}

package stream

import (
	"log/slog"

	"github.com/weirstream/weir/internal/flow"
	"github.com/weirstream/weir/internal/graph"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/seam"
)

func init() {
	seam.PlanOf = func(topology any, app string) (*graph.Plan, error) {
		top := topology.(*Topology)
		if app == "" {
			app = top.graph.Name
		}
		return top.graph.Build(app, &flow.Policy{})
	}
	seam.AppOf = func(topology any, plan *graph.Plan, router query.Router, runtime seam.Runtime) any {
		top := topology.(*Topology)
		a := &App{log: slog.Default(), name: top.graph.Name, top: top, plan: plan, router: router, engine: runtime}
		a.ran.Store(true)
		return a
	}
	seam.Override = func(cfg any, r seam.Replacements) { cfg.(*Config).replaced = r }
}

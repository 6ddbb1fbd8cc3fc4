package stream

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/runtime/engine"
)

// diagnose makes the checks of streamrun doctor, each within timeout. They run in the job's process, so that they are those of
// its own Weir version, topology and serdes.
func diagnose(top *Topology, cfg Config, app string, timeout time.Duration) *describe.Diagnosis {
	report := describe.NewDiagnosis(app)
	defer report.Conclude()
	cfg.Logger = slog.New(slog.DiscardHandler)
	cfg.StateDir = cmp.Or(cfg.StateDir, "unused") // Build requires one, but nothing opens it
	built, err := top.Build(cfg)
	if err != nil {
		report.RejectSettings(err)
		return report
	}
	report.Begin(describe.CheckSettings)
	built.engine.(*engine.Engine).Diagnose(context.Background(), report, timeout)
	diagnoseSchemas(built.plan, report.Begin(describe.CheckRegistry), timeout)
	return report
}

// diagnoseSchemas prepares the serdes as a dry run, which registers nothing.
func diagnoseSchemas(plan *graph.Plan, c *describe.Check, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	switch err := plan.Prepare(ctx, true); {
	case err == nil:
	case flow.IsTransient(err):
		c.Add(describe.Finding{
			Severity: describe.Error, Problem: err.Error(), Fix: "check the schema registry's URL, and that it is running",
		})
	default:
		c.Add(describe.Finding{
			Severity: describe.Error, Problem: err.Error(), Fix: "correct the schema, or the subject or credentials in the registry",
		})
	}
}

package stream

import (
	"encoding/json"
	"flag"
	"io"
	"maps"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/settings"
)

// describeJob writes the JSON description of the job that streamrun reads.
func describeJob(w io.Writer, top *Topology, cfg *Config, own []*flag.Flag, embedded bool) error {
	name := cfg.ID
	if name == "" {
		name = top.graph.Name
	}
	plan, err := top.graph.Build(name, &cfg.OnError.p)
	if err != nil {
		return err
	}
	job := describe.Job{
		Format: describe.Format, Weir: "devel", Go: runtime.Version(), Topology: describe.Of(plan, cfg.Guarantee.String()),
		Settings: settings.All, Commands: slices.Sorted(maps.Keys(jobCommands())), Embedded: embedded,
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		job.Module, job.Version = info.Main.Path, info.Main.Version
		for _, dep := range append(info.Deps, &info.Main) {
			if dep.Path == module && dep.Version != "" {
				job.Weir = dep.Version
			}
		}
	}
	top.describeSourceTypes(job.Topology)
	if os.Getenv(describe.CheckSchemas) != "" {
		job.Schemas = checkSchemas(plan)
	}
	if timeout, err := time.ParseDuration(os.Getenv(describe.Diagnose)); err == nil {
		job.Diagnosis = diagnose(top, *cfg, plan.App, timeout)
	}
	for _, f := range own {
		job.Flags = append(job.Flags, describe.Flag{Name: f.Name, Default: f.DefValue, Help: f.Usage})
	}
	return json.NewEncoder(w).Encode(job)
}

// module is the path of this module.
const module = "github.com/weirstream/weir"

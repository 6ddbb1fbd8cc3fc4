// Command instance runs the job that the variable UPGRADE_JOB names. A job that runs on a shared broker takes its application ID, which
// is also the prefix of its topics, from UPGRADE_APP.
package main

import (
	"log"
	"os"

	"github.com/weirstream/weir/internal/test/suite/upgrade/charges"
	"github.com/weirstream/weir/internal/test/suite/upgrade/credits"
	"github.com/weirstream/weir/internal/test/suite/upgrade/invoices"
	"github.com/weirstream/weir/internal/test/suite/upgrade/job"
	"github.com/weirstream/weir/internal/test/suite/upgrade/parcels"
	"github.com/weirstream/weir/internal/test/suite/upgrade/rekeyed"
	"github.com/weirstream/weir/internal/test/suite/upgrade/trips"
	"github.com/weirstream/weir/stream"
)

func main() {
	name, app := os.Getenv("UPGRADE_JOB"), os.Getenv("UPGRADE_APP")
	topology, ok := map[string]func() *stream.Topology{
		"numbers":  job.Jobs["numbers"].Topology,
		"payments": job.Jobs["payments"].Topology,
		"credits":  credits.Topology,
		"parcels":  parcels.Topology,
		"trips":    func() *stream.Topology { return trips.Topology("calling") },
		"charges":  func() *stream.Topology { return charges.Topology(app) },
		"invoices": func() *stream.Topology { return invoices.Topology(app) },
		"rekeyed":  func() *stream.Topology { return rekeyed.Topology(app) },
	}[name]
	if !ok {
		log.Fatalf("UPGRADE_JOB is %q, which is not a job", name)
	}
	stream.Main(topology)
}

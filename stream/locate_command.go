package stream

import (
	"context"
	"encoding/json"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/locate"
)

func init() { jobCommands[locate.Command] = withArgs(locateKey) }

// locateKey prints the partition of a key, for streamrun why.
func locateKey(_ context.Context, _ *Topology, job *command.Job, r locate.Request) error {
	return json.NewEncoder(job.Out).Encode(locate.Key(job.Plan, r))
}

package take

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"runtime/debug"

	"github.com/weirstream/weir/internal/job/command"
)

// Command is the name of the job command that runs Run.
const Command = "savepoint"

// Request is a savepoint subcommand with its arguments.
type Request struct {
	Action   string  `json:"action"`
	Location string  `json:"location"` // of a savepoint for show and verify, and of their parent otherwise
	JSON     bool    `json:"json,omitempty"`
	Take     Options `json:"take,omitzero"`
	Keep     int     `json:"keep,omitempty"`
	Execute  bool    `json:"execute,omitempty"`
}

// The values of Request.Action.
const (
	ActionTake   = "take"
	ActionList   = "list"
	ActionShow   = "show"
	ActionVerify = "verify"
	ActionPrune  = "prune"
)

// Run performs a request. Only ActionTake needs job.Plan.
func Run(ctx context.Context, job *command.Job, r Request) error {
	switch r.Action {
	case ActionTake:
		return take(ctx, job, r)
	case ActionList:
		return list(ctx, job.Out, r)
	case ActionShow:
		return show(ctx, job.Out, r)
	case ActionVerify:
		return verify(ctx, job, r)
	case ActionPrune:
		return prune(ctx, job, r)
	}
	return fmt.Errorf("the job has no command \"savepoint %s\"; rebuild it with a newer version of Weir", r.Action)
}

func take(ctx context.Context, job *command.Job, r Request) error {
	if debug.SetMemoryLimit(-1) == math.MaxInt64 { // GOMEMLIMIT is not set
		defer debug.SetMemoryLimit(debug.SetMemoryLimit(budgetOf(job).heap))
	}
	r.Take.Dest = r.Location
	sp, err := Take(ctx, job, r.Take)
	if err != nil {
		return err
	}
	records, bytes := sp.Manifest.Size()
	newProgress(job.Progress).printf("saved %d records of %s (%s)", records, sp.Manifest.App, FormatBytes(bytes))
	_, err = fmt.Fprintln(job.Out, sp.Location) // alone on the standard output, for scripts
	return err
}

func writeJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

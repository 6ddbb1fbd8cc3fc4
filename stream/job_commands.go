package stream

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/letterjson"
	"github.com/weirstream/weir/internal/job/locate"
	"github.com/weirstream/weir/internal/job/savepoint/export"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/job/stateedit"
)

// A jobCommand is an operation that streamrun runs inside the job's binary.
type jobCommand func(ctx context.Context, job *command.Job, args json.RawMessage) error

// jobCommands returns the commands by name. It is a function so that only programs that answer commands link them.
func jobCommands() map[string]jobCommand {
	return map[string]jobCommand{
		changeplan.Command:         withArgs(changeplan.Run),
		deploy.Command:             withArgs(deploy.RunCommand),
		take.Command:               withArgs(take.Run),
		restore.Command:            withArgs(restore.Run),
		stateedit.EditCommand:      withArgs(stateedit.Edit),
		stateedit.FormatCommand:    withArgs(stateedit.Format),
		stateedit.ConflictsCommand: withArgs(stateedit.Conflicts),
		export.Command: withArgs(func(ctx context.Context, job *command.Job, o export.Options) error {
			return export.Run(ctx, job.Plan, o, job.Out)
		}),
		letterjson.Command: func(_ context.Context, job *command.Job, _ json.RawMessage) error {
			return letterjson.Run(job.Plan, os.Stdin, job.Out)
		},
		locate.Command: withArgs(func(_ context.Context, job *command.Job, r locate.Request) error {
			return json.NewEncoder(job.Out).Encode(locate.Key(job.Plan, r))
		}),
	}
}

// withArgs adapts a function with typed arguments to a jobCommand.
func withArgs[A any](run func(context.Context, *command.Job, A) error) jobCommand {
	return func(ctx context.Context, job *command.Job, raw json.RawMessage) error {
		var args A
		if err := json.Unmarshal(raw, &args); err != nil {
			return fmt.Errorf("the job cannot read the arguments that streamrun passed in %s; use a streamrun of the same Weir "+
				"version as the job: %w", command.Variable, err)
		}
		return run(ctx, job, args)
	}
}

// runJobCommand runs the command that request encodes. It prints a failure, and returns it as a command.Exit.
func runJobCommand(ctx context.Context, request string, top *Topology, cfg Config, stdout, stderr io.Writer) error {
	err := dispatchJobCommand(ctx, request, top, cfg, stdout, stderr)
	if _, printed := errors.AsType[command.Exit](err); err == nil || printed {
		return err
	}
	command.FailureOf(err).Report(stderr)
	fmt.Fprintf(stderr, "\nerror: %v\n", err)
	return command.Exit(1)
}

func dispatchJobCommand(ctx context.Context, request string, top *Topology, cfg Config, stdout, stderr io.Writer) error {
	var r command.Request
	if err := json.Unmarshal([]byte(request), &r); err != nil {
		return fmt.Errorf("invalid %s; only streamrun should set it: %w", command.Variable, err)
	}
	run := jobCommands()[r.Name]
	if run == nil {
		return fmt.Errorf("the job has no command %q; rebuild it with a newer version of Weir", r.Name)
	}
	job, err := top.commandJob(cfg)
	if err != nil {
		return err
	}
	job.Out, job.Progress = stdout, stderr
	if r.Name == deploy.Command { // a backfill runs the engine beside a savepoint, and its caches yield only under a Go memory limit
		defer configureGC(job.MemoryLimit)()
	}
	return run(ctx, job, r.Args)
}

// commandJob validates the topology and the settings as Build does. Some commands work offline, so brokers are optional.
func (top *Topology) commandJob(cfg Config) (*command.Job, error) {
	offline := len(cfg.Brokers) == 0
	if offline {
		cfg.Brokers = []string{"unused:9092"}
	}
	cfg.StateDir = cmp.Or(cfg.StateDir, "unused") // Build requires one, but nothing opens it
	app, err := top.Build(cfg)
	if err != nil {
		return nil, err
	}
	job := app.onKafka.CommandJob()
	if offline {
		job.Client = nil
	} else if app.captures != nil {
		job.PrepareCaptures = app.captures.prepareAll
		for _, c := range top.captures {
			job.CapturedTopics = append(job.CapturedTopics, c.Topics...)
		}
	}
	return job, nil
}

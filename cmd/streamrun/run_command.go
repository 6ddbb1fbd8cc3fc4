package main

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/cmd/streamrun/internal/supervise"
	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/program"
	"github.com/weirstream/weir/internal/job/settings"
	"github.com/weirstream/weir/internal/sys/cgroup"
)

const runHelp = `run verifies a job package and runs it as one or more processes. A crashed instance is restarted with
exponential backoff. If an instance keeps crashing or has invalid settings, all instances are stopped. On SIGTERM
or Ctrl-C, the instances commit and shut down.

Flags take precedence over environment variables, which take precedence over the --config file. Keys in the file
are named like the flags; keys under "job:" set the job's own flags. With --instances, instance n uses the state
directory STATE-DIR/n and adds n-1 to the ports of --http and --queries.

With --deploy, start it beside the running supervisor, with the same --state-dir. It deploys the release, and then
takes over that supervisor's directories and ports.

` + cli.JobHelp

func runCommand() *cobra.Command {
	s := supervise.Supervisor{}
	var count int
	var once bool
	var flags *cli.Settings
	cmd := &cobra.Command{
		Use:   "run JOB [flags] [-- the job's own flags]",
		Short: "Run a job and restart it if it crashes",
		Long:  runHelp,
		Example: `  streamrun run clickstream.job --brokers localhost:9092 --state-dir ./state --http :8080
  streamrun run clickstream.job --config production.yaml --instances 2
  WEIR_BROKERS=localhost:9092 streamrun run ./jobs/clickstream --state-dir ./state`,
		Args: cli.OneJob,
		RunE: func(cmd *cobra.Command, args []string) error {
			v, own, err := flags.Brokers()
			if err != nil {
				return err
			}
			if err := validateRunFlags(&s, count); err != nil {
				return err
			}
			p, err := program.Open(cmd.Context(), args[0], args[1:]...)
			if err != nil {
				return cli.Failed(err)
			}
			defer p.Close()
			s.Program, s.Out, s.ErrOut = p, cmd.OutOrStdout(), cli.NewWriter(cmd.ErrOrStderr())
			s.Log = slog.New(slog.NewTextHandler(s.ErrOut, nil))
			jobArgs, err := cli.JobFlags(p.Job, own)
			if err := errors.Join(err, cli.CheckSupported(p.Job, v)); err != nil {
				return err
			}
			jobArgs = append(jobArgs, args[1:]...)
			if once {
				jobArgs = append(jobArgs, "-once")
			}
			shareMemory(v, count, cgroup.Memory, s.Log)
			if s.Instances, err = instances(p, v, count, jobArgs); err != nil {
				return err
			}
			return deployAndSupervise(cmd, &s, &cli.Job{Program: p, Values: v, Flags: jobArgs})
		},
	}
	flags = cli.AddSettings(cmd)
	flags.AddOwn("deploy", "rollback", "replay-outputs", "replay-into")
	f := cmd.Flags()
	f.IntVarP(&count, "instances", "n", 1, "`number` of processes on this machine")
	f.IntVar(&s.MaxCrashes, "max-crashes", 5, "give up when an instance crashes more than this `number` of times within --crash-window")
	f.DurationVar(&s.Window, "crash-window", 10*time.Minute, "period over which crashes count toward --max-crashes")
	f.DurationVar(&s.Backoff, "backoff", time.Second,
		"delay before restarting a crashed instance; doubles after each crash, up to one minute")
	f.DurationVar(&s.StopTimeout, "stop-timeout", 30*time.Second, "time to wait for a graceful shutdown before killing instances")
	f.BoolVar(&once, "once", false, "process the source topics up to their current end, close all windows and exit")
	return cmd
}

// deployAndSupervise deploys in a process of its own, because the instances of the deployed release still have their directories.
func deployAndSupervise(cmd *cobra.Command, s *supervise.Supervisor, job *cli.Job) error {
	o := deploy.OptionsOf(job.Values)
	switch err := o.Check(); {
	case err != nil:
		return err
	case o.Dir == "" && o.Dest != "":
		return errors.New("--deploy needs --state-dir, through which it finds and takes over from the streamrun run process that runs " +
			"the deployed release; pass the directory that this process uses")
	case o.Dir == "":
		return cli.Failed(s.Run(cmd.Context()))
	case o.Dest != "":
		o.LeaveTrash = true
		if err := job.Command(cmd, deploy.Command, o, cmd.OutOrStdout()); err != nil {
			return err
		}
		defer o.EmptyTrash()()
	}
	return cli.Failed(s.RunIn(cmd.Context(), o.Dir, o.Dest != ""))
}

func validateRunFlags(s *supervise.Supervisor, count int) error {
	var errs []error
	if count < 1 || count > 1000 {
		errs = append(errs, fmt.Errorf("invalid --instances %d: must be between 1 and 1000", count))
	}
	if s.MaxCrashes < 0 {
		errs = append(errs, fmt.Errorf("invalid --max-crashes %d: must not be negative", s.MaxCrashes))
	}
	for name, d := range map[string]time.Duration{"crash-window": s.Window, "backoff": s.Backoff, "stop-timeout": s.StopTimeout} {
		if d <= 0 {
			errs = append(errs, fmt.Errorf("invalid --%s %v: must be positive", name, d))
		}
	}
	return errors.Join(errs...)
}

// instances returns the arguments and environment of each instance.
func instances(p *program.Program, v settings.Values, count int, args []string) (list []*supervise.Instance, err error) {
	dir := v.Text("state-dir")
	if dir == "" && hasStores(p.Job.Topology) {
		return nil, errors.New("the job is stateful: set --state-dir to a directory that persists across restarts")
	}
	ports := map[string]baseAddress{}
	for _, name := range []string{"http", "queries", "queries-address"} {
		if ports[name], err = parseBaseAddress(v, name); err != nil {
			return nil, err
		}
	}
	for n := range count {
		own := settings.Values{}
		for name, value := range v {
			own[name] = value
		}
		if dir != "" {
			own["state-dir"] = settings.Value{Text: filepath.Join(dir, strconv.Itoa(n+1))}
		}
		if id := v.Text("instance"); id != "" && n > 0 {
			own["instance"] = settings.Value{Text: fmt.Sprintf("%s-%d", id, n+1)}
		}
		for name, p := range ports {
			if p.port > 0 {
				own[name] = settings.Value{Text: net.JoinHostPort(p.host, strconv.Itoa(p.port+n))}
			}
		}
		list = append(list, &supervise.Instance{Number: n + 1, Args: args, Env: own.Environ()})
	}
	return list, nil
}

// A baseAddress is the address of the first instance. Instance n uses port+n-1.
type baseAddress struct {
	host string
	port int // 0 if all instances use the configured address unchanged
}

func parseBaseAddress(v settings.Values, name string) (p baseAddress, err error) {
	address := v.Text(name)
	host, port, err := net.SplitHostPort(address)
	switch {
	case address == "" || name == "queries-address" && err != nil: // the port of queries-address is optional
		return p, nil
	case err == nil:
		p.host = host
		p.port, err = strconv.Atoi(port)
	}
	if err != nil || p.port < 0 || p.port > 65535 {
		return p, fmt.Errorf("%s: invalid %s %q: must be host:port, for example 127.0.0.1:8080 or :8080", v[name].Origin, name, address)
	}
	return p, nil
}

func hasStores(t *describe.Topology) bool {
	return len(t.Globals) > 0 || slices.ContainsFunc(t.Topics, func(t describe.Topic) bool { return t.Is(describe.Changelog) })
}

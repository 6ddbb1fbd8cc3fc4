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
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/program"
	"github.com/weirstream/weir/internal/job/settings"
	"github.com/weirstream/weir/internal/sys/cgroup"
)

func runCommand() *cobra.Command {
	s := supervise.Supervisor{}
	var count int
	var once bool
	var flags *cli.Settings
	cmd := &cobra.Command{
		Use:   "run JOB [flags] [-- the job's own flags]",
		Short: "Run a job, and start it again when it crashes",
		Long: `run verifies a package and runs the job, as one or several processes. One that crashes is started again,
after a pause that grows; one that goes on crashing, or whose settings are wrong, ends all. SIGTERM and Ctrl-C
commit what is under way and stop.

Settings come from flags, then the environment, then the file of --config, in which they are named like the
flags; what is under "job:" there are flags of the job itself. With --instances, instance n has the state
directory STATE-DIR/n and the ports of --http and --queries plus n-1.

` + cli.JobHelp,
		Example: `  streamrun run clickstream.job --brokers localhost:9092 --state-dir ./state --http :8080
  streamrun run clickstream.job --config production.yaml --instances 2
  WEIR_BROKERS=localhost:9092 streamrun run ./jobs/clickstream --state-dir ./state`,
		Args: cli.OneJob,
		RunE: func(cmd *cobra.Command, args []string) error {
			v, own, err := flags.Brokers()
			if err != nil {
				return err
			}
			if err := checkRun(&s, count); err != nil {
				return err
			}
			p, err := program.Open(cmd.Context(), args[0], args[1:]...)
			if err != nil {
				return cli.Failed(err)
			}
			defer p.Close()
			s.Program, s.Out, s.ErrOut = p, cmd.OutOrStdout(), cli.NewWriter(cmd.ErrOrStderr())
			s.Log = slog.New(slog.NewTextHandler(s.ErrOut, nil))
			jobArgs, err := jobFlags(p.Job, own)
			if err != nil {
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
			return cli.Failed(s.Run(cmd.Context()))
		},
	}
	flags = cli.AddSettings(cmd)
	f := cmd.Flags()
	f.IntVarP(&count, "instances", "n", 1, "`number` of processes on this machine")
	f.IntVar(&s.MaxCrashes, "max-crashes", 5, "give up when an instance crashes more than this `number` of times within --crash-window")
	f.DurationVar(&s.Window, "crash-window", 10*time.Minute, "how long a crash counts for --max-crashes")
	f.DurationVar(&s.Backoff, "backoff", time.Second,
		"pause before a crashed instance is started again; it doubles with each crash, up to a minute")
	f.DurationVar(&s.Patience, "stop-timeout", 30*time.Second, "how long a stop may take before instances are killed")
	f.BoolVar(&once, "once", false, "process what the sources hold now, close all windows and end")
	return cmd
}

// checkRun finds mistakes in the flags.
func checkRun(s *supervise.Supervisor, count int) error {
	var errs []error
	if count < 1 || count > 1000 {
		errs = append(errs, fmt.Errorf("--instances is %d: at least 1 is needed, and at most 1000 are possible", count))
	}
	if s.MaxCrashes < 0 {
		errs = append(errs, fmt.Errorf("--max-crashes is %d: it must be 0 or more", s.MaxCrashes))
	}
	for name, d := range map[string]time.Duration{"crash-window": s.Window, "backoff": s.Backoff, "stop-timeout": s.Patience} {
		if d <= 0 {
			errs = append(errs, fmt.Errorf("--%s is %v: it must be positive", name, d))
		}
	}
	return errors.Join(errs...)
}

// jobFlags turns what a file says of the job's own flags into arguments.
func jobFlags(job *describe.Job, own settings.Values) (args []string, err error) {
	var errs []error
	for name, value := range own {
		if !slices.ContainsFunc(job.Flags, func(f describe.Flag) bool { return f.Name == name }) {
			errs = append(errs, fmt.Errorf("%s: the job has no flag %q", value.Origin, name))
		}
		args = append(args, "-"+name+"="+value.Text)
	}
	slices.Sort(args)
	return args, errors.Join(errs...)
}

// instances says how each instance is started.
func instances(p *program.Program, v settings.Values, count int, args []string) (list []*supervise.Instance, err error) {
	dir := v.Text("state-dir")
	if dir == "" && hasStores(p.Job.Topology) {
		return nil, errors.New("the job keeps state: give --state-dir, a directory that outlives restarts")
	}
	ports := map[string]numbered{}
	for _, name := range []string{"http", "queries", "queries-address"} {
		if ports[name], err = numberedPort(v, name); err != nil {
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

// A numbered address has a port of its own for each instance: port for the first, and so on.
type numbered struct {
	host string
	port int // 0 if all have the address as it is
}

func numberedPort(v settings.Values, name string) (p numbered, err error) {
	address := v.Text(name)
	host, port, err := net.SplitHostPort(address)
	switch {
	case address == "" || name == "queries-address" && err != nil: // it needs no port
		return p, nil
	case err == nil:
		p.host = host
		p.port, err = strconv.Atoi(port)
	}
	if err != nil || p.port < 0 || p.port > 65535 {
		return p, fmt.Errorf("%s: %s is %q: it must be host:port, as in 127.0.0.1:8080 or :8080", v[name].Origin, name, address)
	}
	return p, nil
}

func hasStores(t *describe.Topology) bool {
	return len(t.Globals) > 0 || slices.ContainsFunc(t.Topics, func(t describe.Topic) bool { return t.Is(describe.Changelog) })
}

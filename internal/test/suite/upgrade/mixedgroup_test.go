//go:build unix

package upgrade

import (
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/program"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

var release = flag.String("release", "610407de", "commit from which TestMixedGroup rolls, and with which fixtures are written")

func TestMain(m *testing.M) { streamruntest.Main(m) }

// Instances of the last release and of the working tree share the tasks of one application, with exact results.
func TestMixedGroup(t *testing.T) {
	tier.Integration(t, "builds programs")
	for _, scenario := range []struct {
		name, job string
		roll      func(*rollout)
	}{
		{"timeouts", "invoices", rollLookupsAndTimeouts},
		{"repartitions", "rekeyed", rollRepartitions},
		{"calls and sagas", "charges", rollCallsAndSagas},
		{"Debezium table", "credits", rollDebeziumTable},
		{"windows", "numbers", rollWindows},
		{"queries", "payments", routeQueries},
	} {
		for _, format := range []string{"1", "default"} {
			t.Run(scenario.name+" from format "+format, func(t *testing.T) {
				t.Parallel()
				scenario.roll(&rollout{
					t: t, job: scenario.job, app: "roll-" + scenario.job + "-" + format, isFormat1: format == "1",
					dirs: map[string]string{}, running: map[string]*streamruntest.Process{},
				})
			})
		}
	}
}

// Metrics have the names of operators as labels, including the generated ones.
func TestOperatorsKeepTheirNames(t *testing.T) {
	tier.Integration(t, "builds programs")
	for _, job := range []string{"numbers", "payments", "credits", "parcels", "trips"} {
		t.Setenv("UPGRADE_JOB", job)
		require.Equal(t, operatorNames(t, released), operatorNames(t, current), job)
	}
}

func operatorNames(t *testing.T, v version) (names []string) {
	p, err := program.Open(t.Context(), build(t, v, "instance"))
	require.NoError(t, err)
	defer p.Close()
	for _, sub := range p.Job.Topology.Subs {
		for _, operator := range sub.Operators {
			names = append(names, operator.Name)
		}
	}
	require.NotEmpty(t, names)
	return names
}

// A version is a version of Weir.
type version bool

const (
	released version = true  // the commit that -release names
	current  version = false // the working tree
)

// A rollout runs the instances of one job. They are static members, whose restarts cause no rebalance by themselves.
type rollout struct {
	t         *testing.T
	job, app  string // see command instance
	isFormat1 bool   // all instances have -repartition-format 1, which only the released ones obey
	addrs     []string

	dirs    map[string]string                 // by instance
	running map[string]*streamruntest.Process // likewise
}

// start starts an instance on its state directory, and waits until it runs a task of the given sub-topology.
func (r *rollout) start(instance string, v version, sub string, flags ...string) *streamruntest.Process {
	t := r.t
	if r.dirs[instance] == "" {
		r.dirs[instance] = t.TempDir()
	}
	flags = append(flags, "-brokers", r.addrs[0], "-instance", instance, "-state-dir", r.dirs[instance], "-workers", "1")
	cmd := instanceCommand(t, v, r.job, flags...)
	cmd.Args = slices.Insert(cmd.Args, 1, "UPGRADE_APP="+r.app)
	switch {
	case !r.isFormat1:
	case instance == "a":
		cmd.Args = append(cmd.Args, "-repartition-format", "1")
	default:
		cmd.Args = slices.Insert(cmd.Args, 1, "WEIR_REPARTITION_FORMAT=1")
	}
	p := streamruntest.Launch(t, cmd)
	r.running[instance] = p
	p.AwaitOutput(t, &p.Err, `msg="task started".* task=`+sub)
	warnings := 0
	if r.isFormat1 && v == current {
		warnings = 1
	}
	require.Equal(t, warnings, strings.Count(p.Err.String(), formatWarning))
	return p
}

// stop stops an instance, which keeps its tasks for a restart.
func (r *rollout) stop(instance string) { r.signal(instance, syscall.SIGTERM) }

// remove stops an instance, which leaves the group.
func (r *rollout) remove(instance string) { r.signal(instance, syscall.SIGUSR1) }

func (r *rollout) signal(instance string, s syscall.Signal) {
	p := r.running[instance]
	require.NoError(r.t, p.Stop(r.t, s))
	require.NotContains(r.t, p.Err.String(), "level=ERROR")
}

// A replacement restarts an instance with a version.
type replacement struct {
	instance string
	to       version
}

var forwardAndBack = []replacement{{"a", current}, {"b", current}, {"a", released}, {"b", released}}

// instanceCommand returns the command that runs a job. It goes through env, because streamruntest.Launch sets the environment.
func instanceCommand(t *testing.T, v version, job string, flags ...string) *exec.Cmd {
	return exec.Command("env", append([]string{"UPGRADE_JOB=" + job, build(t, v, "instance")}, flags...)...)
}

// build builds a command with a version of Weir. dir is relative to this package.
func build(t *testing.T, v version, dir string) string {
	const pkg = "internal/test/suite/upgrade"
	root, commit := "../../../..", ""
	if v == released {
		commit = *release
		tree, err := streamruntest.BuildOnce("tree-"+commit, func(tree string) error {
			return errors.Join(
				streamruntest.Command("git", "-C", root, "archive", "-o", tree+".tar", commit),
				os.CopyFS(filepath.Join(tree, pkg), os.DirFS(".")),
				streamruntest.Command("tar", "-xf", tree+".tar", "-C", tree, "--exclude", pkg),
			)
		})
		require.NoError(t, err)
		root = tree
	}
	binary, err := streamruntest.BuildOnce(filepath.Join("programs-"+commit, pkg, dir), func(binary string) error {
		return streamruntest.Command("go", "-C", root, "build", "-ldflags=-s -w", "-o", binary, "./"+filepath.Join(pkg, dir))
	})
	require.NoError(t, err)
	return binary
}

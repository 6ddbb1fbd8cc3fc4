package main

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/weirstream/weir/internal/test/kit/java"
	"github.com/weirstream/weir/internal/test/kit/measure"
)

const (
	weir     = "weir"
	weirBase = "weir-base" // Weir from -weir-commit
	kstreams = "kstreams"
	floor    = "floor"
)

var systems = []string{weir, weirBase, kstreams, floor}

// jobPackage is the directory of the Go jobs, relative to the repository.
const jobPackage = "benchmarks/latency/job"

//go:embed kstreams
var kstreamsSource embed.FS

func buildJava(ctx context.Context) (*java.Program, error) {
	if missing := java.Missing(); missing != "" {
		return nil, errors.New(missing)
	}
	source, err := fs.Sub(kstreamsSource, "kstreams")
	if err != nil {
		return nil, err
	}
	return java.Build(ctx, source)
}

func (b *bench) buildJobs(ctx context.Context) (err error) {
	if b.binaries[weir], err = measure.BuildJob(ctx, jobPackage, filepath.Join(b.dir, weir), ""); err != nil {
		return err
	}
	if b.baseCommit != "" {
		if b.binaries[weirBase], err = measure.BuildJob(ctx, jobPackage, filepath.Join(b.dir, weirBase), b.baseCommit); err != nil {
			return err
		}
	}
	if slices.Contains(b.systems, kstreams) {
		b.java, err = buildJava(ctx)
	}
	return err
}

// command returns the command of the run's process. Settings that it does not name have their defaults.
func (r *run) command() (cmd *exec.Cmd) {
	broker := r.cluster.Addrs()[0]
	if r.roundTrip != direct {
		broker = r.cluster.Delayed(r.roundTrip)[0]
	}
	switch r.system {
	case kstreams:
		jvm := []string{
			fmt.Sprintf("-Xms%dm", r.memoryMiB), fmt.Sprintf("-Xmx%dm", r.memoryMiB), measure.FixedCompilerThreads,
			"-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
		}
		cmd = r.java.Command(jvm, "weir.Hops", r.job.name, "application.id="+r.id, "bootstrap.servers="+broker, "state.dir="+r.stateDir(),
			"processing.guarantee=exactly_once_v2", "num.stream.threads=1", fmt.Sprint("commit.interval.ms=", r.interval.Milliseconds()))
	case floor:
		cmd = exec.Command(r.binaries[weir], floor, r.id, broker, r.interval.String())
	default:
		cmd = exec.Command(r.binaries[r.system], r.job.name, r.id, "-brokers", broker, "-state-dir", r.stateDir(), "-workers", "1",
			"-commit-interval", r.interval.String(), "-compression", "none", "-memory-limit", fmt.Sprintf("%dMiB", r.memoryMiB))
	}
	cmd.Env = measure.JobEnv()
	return cmd
}

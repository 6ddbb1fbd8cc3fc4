package main

import (
	"context"
	"embed"
	"io/fs"
	"os/exec"
	"path/filepath"
	"slices"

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

func buildJava(ctx context.Context) (measure.System, error) {
	source, err := fs.Sub(kstreamsSource, "kstreams")
	if err != nil {
		return measure.System{}, err
	}
	return measure.KafkaStreams(ctx, source, "weir.Hops")
}

func (b *bench) buildJobs(ctx context.Context) (err error) {
	if b.built[weir], err = measure.Weir(ctx, jobPackage, filepath.Join(b.dir, weir), ""); err != nil {
		return err
	}
	if b.baseCommit != "" {
		if b.built[weirBase], err = measure.Weir(ctx, jobPackage, filepath.Join(b.dir, weirBase), b.baseCommit); err != nil {
			return err
		}
	}
	if slices.Contains(b.systems, kstreams) {
		b.built[kstreams], err = buildJava(ctx)
	}
	return err
}

// command returns the command of the run's process.
func (r *run) command() *exec.Cmd {
	l := measure.Launch{
		Args: []string{r.job.name, r.id}, ID: r.id, Brokers: r.cluster.Addrs()[0], StateDir: r.stateDir(), Workers: 1,
		CommitInterval: r.interval, Compression: "none", MemoryMiB: r.memoryMiB,
	}
	if r.roundTrip != direct {
		l.Brokers = r.cluster.Delayed(r.roundTrip)[0]
	}
	switch r.system {
	case floor:
		return r.built[weir].Command(measure.Launch{Args: []string{floor, r.id, l.Brokers, r.interval.String()}})
	case kstreams:
		l.Args = l.Args[:1]
	}
	return r.built[r.system].Command(l)
}

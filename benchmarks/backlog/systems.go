package main

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/internal/test/kit/proc"
)

const (
	weirOrdered  = "weir-format-2"
	weirBase     = "weir-base"
	kstreams     = "kstreams"
	kstreamsIdle = "kstreams-idle" // waits for empty partitions
)

var allSystems = []string{weirOrdered, weirBase, kstreams, kstreamsIdle}

func isJava(system string) bool { return system == kstreams || system == kstreamsIdle }

//go:embed kstreams
var kstreamsSource embed.FS

func (b *bench) build(ctx context.Context) (err error) {
	const jobPackage = "benchmarks/backlog/job"
	b.weir, err = measure.Weir(ctx, jobPackage, filepath.Join(b.dir, "weir"), "")
	if err == nil && slices.Contains(b.systems, weirBase) {
		b.base, err = measure.Weir(ctx, jobPackage, filepath.Join(b.dir, weirBase), b.baseCommit)
	}
	if err != nil || !slices.ContainsFunc(b.systems, isJava) {
		return err
	}
	source, err := fs.Sub(kstreamsSource, "kstreams")
	if err == nil {
		b.kafkaStreams, err = measure.KafkaStreams(ctx, source, "weir.Lookups")
	}
	return err
}

var settingsOf = map[string][]string{kstreamsIdle: {"max.task.idle.ms=5000"}}

// command returns the process of a run. Weir exits at the end of its input, and Kafka Streams does not.
func (b *bench) command(system, job, id, stateDir string) *exec.Cmd {
	s, args := b.weir, []string{job, id, "-once"}
	if isJava(system) {
		s, args = b.kafkaStreams, []string{job}
	} else if system == weirBase {
		s = b.base
	}
	cmd := s.Command(measure.Launch{
		Args: args, ID: id, Brokers: b.broker, StateDir: stateDir, Workers: 2, MemoryMiB: 512, Settings: settingsOf[system],
	})
	if b.profiles != "" {
		cmd.Env = append(cmd.Env, "CPU_PROFILE="+filepath.Join(b.profiles, job+"-"+system+".pprof"))
	}
	return cmd
}

// A result has the times of the whole process, including its start.
type result struct {
	right        float64
	cpu, elapsed time.Duration
}

func (b *bench) runJob(ctx context.Context, system, job string, want answers) (r result, err error) {
	const limit = 10 * time.Minute
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	b.runs++
	admin, id := kadm.NewClient(b.client), fmt.Sprintf("run%03d", b.runs)
	if err := measure.CreateTopic(ctx, admin, id+".out", int32(b.partitions)); err != nil {
		return r, err
	}
	stateDir := filepath.Join(b.dir, id)
	cmd, began := b.command(system, job, id, stateDir), time.Now()
	child, err := proc.Start(cmd)
	if err != nil {
		return r, err
	}
	defer child.Kill()
	if !isJava(system) {
		if !child.ExitsWithin(ctx, limit) || child.Wait() != nil {
			return r, fmt.Errorf("the job has failed or does not end:\n%s", child.Tail())
		}
		r.elapsed = time.Since(began)
	}
	if r.right, err = b.shareRight(ctx, id+".out", want); err != nil {
		return r, fmt.Errorf("%w\n%s", err, child.Tail())
	}
	if isJava(system) {
		child.Kill()
		r.elapsed = time.Since(began)
	}
	r.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return r, errors.Join(os.RemoveAll(stateDir), measure.DeleteTopics(admin, id))
}

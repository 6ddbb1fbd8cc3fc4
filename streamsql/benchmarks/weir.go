package main

import (
	"log"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strings"

	"github.com/weirstream/weir/benchmarks/nexmark"
	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql"
)

// This program is also the Weir job, if the first variable is set.
const (
	jobVariable     = "SQL_BENCHMARK_JOB" // a SQL script, or the name of a DSL query and the run's ID
	profileVariable = "SQL_BENCHMARK_PROFILE"
)

func runAsJob(text string) {
	if path := os.Getenv(profileVariable); path != "" {
		file, err := os.Create(path)
		if err == nil {
			err = pprof.StartCPUProfile(file)
		}
		if err != nil {
			log.Fatal(err)
		}
		defer pprof.StopCPUProfile()
	}
	stream.Main(func() *stream.Topology {
		name, id, _ := strings.Cut(text, " ")
		if q, ok := nexmark.Named(name); ok {
			top, _ := q.JSONTopology(id, id, id+"-out")
			return top
		}
		top, err := streamsql.New("job.sql", text)
		if err != nil {
			log.Fatal(err)
		}
		return top
	})
}

func (b *bench) startWeir(text, id string, limitMiB int, env ...string) (*job, error) {
	self, err := measure.ThisProgram()
	if err != nil {
		return nil, err
	}
	cmd := self.Command(measure.Launch{
		Brokers: b.addr, StateDir: filepath.Join(b.dir, id), Workers: 1, CommitInterval: b.commitInterval, Compression: "none",
		MemoryMiB: int64(limitMiB), Settings: []string{"-log-level", "warn"},
	})
	cmd.Env = append(append(cmd.Env, jobVariable+"="+text), env...)
	if b.profiles != "" {
		cmd.Env = append(cmd.Env, profileVariable+"="+filepath.Join(b.profiles, id+".pprof"))
	}
	child, err := proc.Start(cmd)
	return &job{child, child.Stop}, err
}

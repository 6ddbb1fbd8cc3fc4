package main

import (
	"context"
	"log"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strings"

	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/internal/test/kit/nexmark"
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

func (b *bench) startWeir(text, id string, size jobSize, env ...string) (*job, error) {
	self, err := measure.ThisProgram()
	if err != nil {
		return nil, err
	}
	env = append(env, jobVariable+"="+text)
	if b.profiles != "" {
		env = append(env, profileVariable+"="+filepath.Join(b.profiles, id+".pprof"))
	}
	return b.start(self, id, size, env...)
}

// startWeirSQL runs a script in the binary that users run. The executable counts toward the resident memory, and this program's is larger.
func (b *bench) startWeirSQL(ctx context.Context, script, id string, limitMiB int) (*job, error) {
	dir := filepath.Join(b.dir, id+"-build")
	binary, err := measure.BuildJob(ctx, "streamsql/cmd/weir-sql", dir, "")
	if err != nil {
		return nil, err
	}
	path := filepath.Join(dir, "job.sql")
	if err := os.WriteFile(path, []byte(script), 0o644); err != nil {
		return nil, err
	}
	return b.start(measure.System{Binary: binary}, id, jobSize{limitMiB, b.commitInterval}, "WEIR_SQL="+path)
}

func (b *bench) start(program measure.System, id string, size jobSize, env ...string) (*job, error) {
	cmd := program.Command(measure.Launch{
		Brokers: b.addr, StateDir: filepath.Join(b.dir, id), Workers: 1, CommitInterval: size.commitInterval, Compression: "none",
		MemoryMiB: int64(size.memoryMiB), Settings: []string{"-log-level", "warn"},
	})
	cmd.Env = append(cmd.Env, env...)
	child, err := proc.Start(cmd)
	return &job{child, size.commitInterval, child.Stop}, err
}

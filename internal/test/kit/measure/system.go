package measure

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"time"

	"github.com/weirstream/weir/internal/test/kit/java"
)

// A System is an engine with the jobs of one benchmark, ready to run: a binary that calls stream.Main, or a Kafka Streams program.
type System struct {
	Binary string

	Java  *java.Program
	class string
}

// Weir builds a system as [BuildJob] does.
func Weir(ctx context.Context, jobPackage, dir, commit string) (System, error) {
	binary, err := BuildJob(ctx, jobPackage, dir, commit)
	return System{Binary: binary}, err
}

// ThisProgram returns the system of a benchmark that is also its own job.
func ThisProgram() (System, error) {
	binary, err := os.Executable()
	return System{Binary: binary}, err
}

// KafkaStreams compiles the Maven project in source. The main class takes its own arguments first, and then settings as key=value.
func KafkaStreams(ctx context.Context, source fs.FS, class string) (System, error) {
	if missing := java.Missing(); missing != "" {
		return System{}, errors.New(missing)
	}
	program, err := java.Build(ctx, source)
	return System{Java: program, class: class}, err
}

// A Launch describes a process in the same terms for all systems, which all process exactly once. Zero values keep a system's defaults.
type Launch struct {
	Args []string // of the job itself

	ID                string // of a Kafka Streams application; a Go job names its topology
	Brokers, StateDir string
	Workers           int
	CommitInterval    time.Duration
	Compression       string
	MemoryMiB         int64 // Weir's MemoryLimit, or the JVM's heap; RocksDB and the JVM itself use more on top of that

	Settings []string // further flags of stream.Main, or key=value for Kafka Streams
	JVMFlags []string
}

// Command returns the command of a process, in the environment of [JobEnv].
func (s System) Command(l Launch) *exec.Cmd {
	if s.Java != nil {
		return s.javaCommand(l)
	}
	cmd := exec.Command(s.Binary, slices.Concat(l.Args, l.Settings)...)
	cmd.Env = append(JobEnv(), given(
		"WEIR_BROKERS=", l.Brokers, "WEIR_STATE_DIR=", l.StateDir, "WEIR_WORKERS=", number(int64(l.Workers), ""),
		"WEIR_COMMIT_INTERVAL=", number(l.CommitInterval.Microseconds(), "us"), "WEIR_COMPRESSION=", l.Compression,
		"WEIR_MEMORY_LIMIT=", number(l.MemoryMiB, "MiB"))...)
	return cmd
}

func (s System) javaCommand(l Launch) *exec.Cmd {
	heap := number(l.MemoryMiB, "m")
	jvm := append(given("-Xms", heap, "-Xmx", heap), FixedCompilerThreads, "-Dorg.slf4j.simpleLogger.defaultLogLevel=error")
	settings := given(
		"application.id=", l.ID, "bootstrap.servers=", l.Brokers, "state.dir=", l.StateDir, "processing.guarantee=", "exactly_once_v2",
		"num.stream.threads=", number(int64(l.Workers), ""), "commit.interval.ms=", number(l.CommitInterval.Milliseconds(), ""),
		"producer.compression.type=", l.Compression)
	cmd := s.Java.Command(append(jvm, l.JVMFlags...), s.class, slices.Concat(l.Args, settings, l.Settings)...)
	cmd.Env = JobEnv()
	return cmd
}

// given joins each name with the value that follows it, and leaves out those without a value.
func given(namesAndValues ...string) (settings []string) {
	for pair := range slices.Chunk(namesAndValues, 2) {
		if pair[1] != "" {
			settings = append(settings, pair[0]+pair[1])
		}
	}
	return settings
}

func number(n int64, unit string) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatInt(n, 10) + unit
}

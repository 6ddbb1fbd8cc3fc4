package main

import (
	"context"
	"embed"
	"fmt"
	"io/fs"
	"os/exec"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/test/kit/java"
	"github.com/weirstream/weir/internal/test/kit/measure"
)

const (
	weir          = "weir"
	weirBase      = "weir-base" // Weir from -weir-commit or -weir-binary
	kstreams      = "kstreams"
	kstreamsTuned = "kstreams-tuned"
	floor         = "floor"
)

var systems = []string{weir, weirBase, kstreams, kstreamsTuned, floor}

func onJVM(system string) bool { return system == kstreams || system == kstreamsTuned }

// jobPackage is the directory of the Go jobs, relative to the repository.
const jobPackage = "registry/internal/benchjob"

//go:embed kstreams
var kstreamsSource embed.FS

func buildJava(ctx context.Context) (*java.Program, error) {
	source, err := fs.Sub(kstreamsSource, "kstreams")
	if err != nil {
		return nil, err
	}
	if source, err = java.Generate(ctx, source); err != nil {
		return nil, err
	}
	return java.Build(ctx, source)
}

// command returns the command that runs a workload on a system.
func (b *bench) command(system string, w workload, id string) (cmd *exec.Cmd, err error) {
	if onJVM(system) {
		cmd = b.kstreamsCommand(system == kstreamsTuned, w, id)
	} else if cmd, err = b.goCommand(system, w, id); err != nil {
		return nil, err
	}
	cmd.Env = measure.JobEnv()
	return cmd, nil
}

func (b *bench) goCommand(system string, w workload, id string) (*exec.Cmd, error) {
	args := []string{"-id", id, "-workload", w.name}
	if w.schema != "" {
		schema, err := kstreamsSource.ReadFile("kstreams/" + w.schema)
		if err != nil {
			return nil, err
		}
		args = append(args, "-schema", string(schema))
	}
	shared := []string{"--", "-brokers", b.cluster.addr, "-commit-interval", b.commitInterval.String(), "-compression", b.compression}
	if system == floor {
		return exec.Command(b.job, slices.Concat(args, []string{"-floor"}, shared)...), nil
	}
	binary := b.job
	if system == weirBase {
		binary = b.baseBinary
	}
	limit := b.memoryMiB
	if w.name == evictedJoin {
		limit = b.smallMemoryMiB
	}
	own := []string{"-state-dir", b.stateDir(), "-workers", "1", "-memory-limit", fmt.Sprintf("%dMiB", limit)}
	return exec.Command(binary, slices.Concat(args, shared, own, strings.Fields(b.weirFlags))...), nil
}

// kstreamsCommand gives the JVM the whole memory budget as its heap. RocksDB and the JVM itself use more on top.
func (b *bench) kstreamsCommand(tuned bool, w workload, id string) *exec.Cmd {
	jvm := []string{
		fmt.Sprintf("-Xms%dm", b.memoryMiB), fmt.Sprintf("-Xmx%dm", b.memoryMiB), measure.FixedCompilerThreads,
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-Dorg.apache.avro.SERIALIZABLE_PACKAGES=weir.avro",
	}
	args := []string{
		w.name, "application.id=" + id, "bootstrap.servers=" + b.cluster.addr, "state.dir=" + b.stateDir(),
		"processing.guarantee=exactly_once_v2", "num.stream.threads=1", fmt.Sprint("commit.interval.ms=", b.commitInterval.Milliseconds()),
		"producer.compression.type=" + b.compression,
	}
	if tuned {
		jvm = append(jvm, "-XX:+UseSerialGC", "-Dweir.blackbird=true",
			"-Dorg.apache.avro.fastread=true", "-Dorg.apache.avro.specific.use_custom_coders=true")
		args = append(args, "topology.optimization=all", fmt.Sprint("statestore.cache.max.bytes=", b.memoryMiB<<20/8),
			"buffered.records.per.partition=4000", "consumer.max.poll.records=4000", "consumer.check.crcs=false",
			"consumer.fetch.min.bytes=262144", fmt.Sprint("consumer.fetch.max.wait.ms=", b.commitInterval.Milliseconds()/2),
			"consumer.receive.buffer.bytes=1048576", "producer.send.buffer.bytes=1048576",
			"producer.batch.size=262144", fmt.Sprint("producer.linger.ms=", b.commitInterval.Milliseconds()))
		args = append(args, strings.Fields(b.kstreamsSettings)...)
	}
	return b.java.Command(append(jvm, strings.Fields(b.jvmFlags)...), "weir.Orders", args...)
}

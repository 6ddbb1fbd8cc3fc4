package realistic

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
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

func buildJava(ctx context.Context) (measure.System, error) {
	if missing := java.Missing(); missing != "" {
		return measure.System{}, errors.New(missing)
	}
	source, err := fs.Sub(kstreamsSource, "kstreams")
	if err == nil {
		source, err = java.Generate(ctx, source)
	}
	if err != nil {
		return measure.System{}, err
	}
	return measure.KafkaStreams(ctx, source, "weir.Orders")
}

// command returns the command that runs a workload on a system.
func (b *bench) command(system string, w workload, id string) (*exec.Cmd, error) {
	l := measure.Launch{
		ID: id, Brokers: strings.Join(b.cluster.addrs, ","), StateDir: b.stateDir(), Workers: 1,
		CommitInterval: b.commitInterval, Compression: b.compression, MemoryMiB: b.memoryMiB,
	}
	if onJVM(system) {
		return b.kstreamsCommand(system == kstreamsTuned, w, l), nil
	}
	l.Args = []string{"-id", id, "-workload", w.name}
	if w.schema != "" {
		schema, err := kstreamsSource.ReadFile("kstreams/" + w.schema)
		if err != nil {
			return nil, err
		}
		l.Args = append(l.Args, "-schema", string(schema))
	}
	if system == floor {
		l.Settings = []string{"-floor", "--", "-brokers", l.Brokers, "-commit-interval", b.commitInterval.String(), "-compression", b.compression}
		return b.weir.Command(l), nil
	}
	if l.Settings = strings.Fields("-- " + b.weirFlags); w.name == evictedJoin {
		l.MemoryMiB = b.smallMemoryMiB
	}
	if system == weirBase {
		return b.weirBase.Command(l), nil
	}
	return b.weir.Command(l), nil
}

func (b *bench) kstreamsCommand(tuned bool, w workload, l measure.Launch) *exec.Cmd {
	l.Args, l.JVMFlags = []string{w.name}, []string{"-Dorg.apache.avro.SERIALIZABLE_PACKAGES=weir.avro"}
	if tuned {
		l.JVMFlags = append(l.JVMFlags, "-XX:+UseSerialGC", "-Dweir.blackbird=true",
			"-Dorg.apache.avro.fastread=true", "-Dorg.apache.avro.specific.use_custom_coders=true")
		l.Settings = append([]string{
			"topology.optimization=all", fmt.Sprint("statestore.cache.max.bytes=", b.memoryMiB<<20/8),
			"buffered.records.per.partition=4000", "consumer.max.poll.records=4000", "consumer.check.crcs=false",
			"consumer.fetch.min.bytes=262144", fmt.Sprint("consumer.fetch.max.wait.ms=", b.commitInterval.Milliseconds()/2),
			"consumer.receive.buffer.bytes=1048576", "producer.send.buffer.bytes=1048576",
			"producer.batch.size=262144", fmt.Sprint("producer.linger.ms=", b.commitInterval.Milliseconds()),
		}, strings.Fields(b.kstreamsSettings)...)
	}
	l.JVMFlags = append(l.JVMFlags, strings.Fields(b.jvmFlags)...)
	return b.kafkaStreams.Command(l)
}

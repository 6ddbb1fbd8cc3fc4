package realistic

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/test/kit/measure"
)

// maxRecords limits the input of a workload, which is held in memory at about 200 bytes per record.
const maxRecords = 100_000_000

// settings holds the command-line flags.
type settings struct {
	workloads, systems, loads []string
	reps, nodes               int

	warmUp, records                        int
	settle, steady, idle, brokerWarmUp     time.Duration
	writeDelay, compactionCycle, jitWarmUp time.Duration

	memoryMiB, smallMemoryMiB   int64
	commitInterval              time.Duration
	compression, kafka          string
	weirFlags, kstreamsSettings string
	jvmFlags                    string
	baseCommit, baseBinary      string
	usersBrokers                []string

	profileDir, chart string
	merge             []string
	reportOnly        bool
}

func parseSettings(flags *flag.FlagSet, args []string) (s settings, err error) {
	only := flags.String("only", strings.Join(workloadNames(), ","), "comma-separated workloads")
	sys := flags.String("sys", "weir,kstreams,kstreams-tuned,floor", "comma-separated systems")
	loads := flags.String("loads", "backlog,20000,5000,500,idle", "comma-separated loads: backlog, idle, or records per second")
	merge := flags.String("merge", "", "comma-separated `files` with earlier output, for the tables and the chart; later results win")
	flags.IntVar(&s.reps, "reps", 1, "number of repetitions of each run")
	flags.IntVar(&s.nodes, "nodes", 1, "number of brokers, from 1 to 9; topics have one replica per broker, up to 3")
	flags.IntVar(&s.warmUp, "warmup", 400_000, "records in the backlog that warms up each application")
	flags.IntVar(&s.records, "n", 400_000, "records in the measured backlog")
	flags.DurationVar(&s.settle, "settle", time.Second, "unmeasured time at the start of each steady rate and of idling")
	flags.DurationVar(&s.steady, "steady", 5*time.Second, "measured time at each steady rate")
	flags.DurationVar(&s.writeDelay, "write-delay", 10*time.Second, "time within which a job writes changed state to disk")
	flags.DurationVar(&s.compactionCycle, "compaction-cycle", time.Minute,
		fmt.Sprintf("shortest measured time of a job that writes state, from %d records per second", compactionRate))
	flags.DurationVar(&s.idle, "idle", 2*time.Second, "measured time without input")
	flags.DurationVar(&s.brokerWarmUp, "broker-warmup", 15*time.Second, "time for which the broker is warmed up")
	flags.DurationVar(&s.jitWarmUp, "jit-warmup", time.Minute, "time for which Kafka Streams first commits as often as it can")
	flags.Int64Var(&s.memoryMiB, "memory", 512, "Weir's MemoryLimit and the JVM's heap, in `MiB`")
	flags.Int64Var(&s.smallMemoryMiB, "small-memory", 128, "Weir's MemoryLimit in "+evictedJoin+", in `MiB`")
	flags.DurationVar(&s.commitInterval, "commit-interval", 100*time.Millisecond, "commit interval of all systems")
	flags.StringVar(&s.compression, "compression", "none", "producer compression of all systems: none, snappy, lz4 or zstd")
	flags.StringVar(&s.kafka, "kafka", "", "Kafka `version` of the broker, such as 3.9.2")
	flags.StringVar(&s.weirFlags, "weir-flags", "", "further space-separated flags for stream.Main")
	flags.StringVar(&s.kstreamsSettings, "kstreams-settings", "", "further space-separated key=value settings for kstreams-tuned")
	flags.StringVar(&s.jvmFlags, "jvm-flags", "", "further space-separated JVM flags for kstreams and kstreams-tuned")
	flags.StringVar(&s.baseCommit, "weir-commit", "", "also measure Weir at this Git `commit`, as the system weir-base")
	flags.StringVar(&s.baseBinary, "weir-binary", "", "also measure this `build` of "+jobPackage+", as the system weir-base")
	flags.StringVar(&s.profileDir, "cpuprofile", "", "`directory` for a CPU profile of each Go system, workload and load")
	flags.StringVar(&s.chart, "chart", "", "write an SVG chart of the ratios to this `file`")
	flags.BoolVar(&s.reportOnly, "report", false, "measure nothing; write the tables and the chart from -merge")
	if err := flags.Parse(args); err != nil {
		return s, err
	}
	if flags.NArg() > 0 {
		return s, fmt.Errorf("unknown argument %q", flags.Arg(0))
	}
	s.workloads, s.systems, s.loads, s.merge = measure.List(*only), measure.List(*sys), measure.List(*loads), measure.List(*merge)
	if s.baseCommit+s.baseBinary != "" && !slices.Contains(s.systems, weirBase) {
		s.systems = append(s.systems, weirBase)
	}
	sortLoads(s.loads) // high rates first, because they warm up the code that low rates use
	s.loads = slices.Compact(s.loads)
	return s, errors.Join(s.checkChoices(), s.checkSizes())
}

func workloadNames() (names []string) {
	for _, w := range workloads {
		names = append(names, w.name)
	}
	return names
}

func (s settings) checkChoices() error {
	switch {
	case s.baseCommit != "" && s.baseBinary != "":
		return errors.New("-weir-commit and -weir-binary exclude each other")
	case slices.Contains(s.systems, weirBase) && s.baseCommit+s.baseBinary == "":
		return errors.New("the system weir-base needs -weir-commit or -weir-binary")
	case s.nodes < 1 || s.nodes > 9:
		return errors.New("-nodes must be from 1 to 9")
	case s.reportOnly && len(s.merge) == 0:
		return errors.New("-report needs the files of -merge")
	}
	return errors.Join(measure.Among("workload", workloadNames(), s.workloads...), measure.Among("system", systems, s.systems...),
		measure.Among("compression", []string{"none", "snappy", "lz4", "zstd"}, s.compression))
}

func (s settings) checkSizes() error {
	if min(s.reps, s.records) < 1 || s.memoryMiB < 1 {
		return errors.New("-reps, -n and -memory must be positive")
	}
	if min(s.warmUp, len(s.loads)) < 1 || min(s.steady, s.idle, s.commitInterval) < sendEvery {
		return fmt.Errorf("-warmup must be positive, -loads must not be empty, and -steady, -idle and -commit-interval must be at least %v",
			sendEvery)
	}
	if min(s.settle, s.writeDelay, s.compactionCycle, s.jitWarmUp) < 0 {
		return errors.New("-settle, -write-delay, -compaction-cycle and -jit-warmup must not be negative")
	}
	for _, load := range s.loads {
		rate, err := strconv.Atoi(load)
		if load != backlogLoad && load != idleLoad && (err != nil || rate < 1) {
			return fmt.Errorf("unknown load %q; use backlog, idle, or a number of records per second", load)
		}
		if err == nil && float64(rate)*s.steady.Seconds() < 10 {
			return fmt.Errorf("a load of %d records/s has fewer than 10 records in %v; raise -steady", rate, s.steady)
		}
	}
	if records := s.inputRecords(workload{writesState: true}); records > maxRecords {
		return fmt.Errorf("the loads add up to %.0f records, and the limit is %d; shorten them", records, maxRecords)
	}
	return nil
}

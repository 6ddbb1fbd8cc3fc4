package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// commitInterval applies to all systems, except in the curve that varies it.
const commitInterval = 100 * time.Millisecond

// childArgs configures the workload of a child process.
type childArgs struct {
	Workload string // a, b, b-close, c, d, e, k, r, raw-tx or raw-consume
	Brokers  string
	In, Out  string
	In2      string        // right side of the join in workloads d and e
	ID       string        // consumer group ID
	Dir      string        // state directory
	Profile  string        // CPU profile path; empty for none
	Commit   time.Duration // the commit interval
	Workers  int           // number of Weir workers
	Overlap  int           // workload b: windows per record; 1 is tumbling
	Stores   int           // workload k: number of identical count stores
	Memory   int64         // Weir's MemoryLimit; 0 for the default
	Heap     int64         // JVM heap size in bytes; 0 means 1 GiB
	HTTP     string        // metrics address; empty to disable
	Client   clientTuning
}

// clientTuning overrides Kafka client settings for Weir and plain franz-go. Zero values keep the defaults.
type clientTuning struct {
	Linger      time.Duration // producer linger time
	Compression string        // none, snappy, lz4 or zstd
	FetchKiB    int           // maximum fetch size per partition
}

func (k *clientTuning) register(flags *flag.FlagSet) {
	flags.DurationVar(&k.Linger, "linger", 0, "producer linger time for Weir and franz-go")
	flags.StringVar(&k.Compression, "compression", "", "producer compression for Weir and franz-go: none, snappy, lz4 or zstd")
	flags.IntVar(&k.FetchKiB, "fetch", 0, "maximum fetch size per partition for Weir and franz-go, in `KiB`")
}

var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

func (k clientTuning) options() (opts []kgo.Opt, err error) {
	if k.Linger > 0 {
		opts = append(opts, kgo.ProducerLinger(k.Linger))
	}
	if k.Compression != "" {
		codec, ok := codecs[k.Compression]
		if !ok {
			return nil, fmt.Errorf("unknown compression codec %q", k.Compression)
		}
		opts = append(opts, kgo.ProducerBatchCompression(codec))
	}
	if k.FetchKiB > 0 {
		opts = append(opts, kgo.FetchMaxPartitionBytes(int32(k.FetchKiB)<<10))
	}
	return opts, nil
}

// runChild is the entry point of a child process. It runs a workload until SIGTERM.
func runChild(system string, args []string) {
	var w childArgs
	run := map[string]func(childArgs) error{"weir": runWeir, "franz-go": runRaw}[system]
	if run == nil || len(args) != 1 || json.Unmarshal([]byte(args[0]), &w) != nil {
		fmt.Fprintf(os.Stderr, "unknown argument %q\n", system)
		os.Exit(2)
	}
	if err := run(w); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

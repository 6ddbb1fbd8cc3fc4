// Package throughput compares a bridge with a plain client loop. The benchmark command of each module supplies the brokers.
package throughput

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"runtime/pprof"
	"slices"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/embedded"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/stream"
)

// A Broker is a configuration of a bridge.
type Broker struct {
	Messages  int    // per run, by default: a few seconds' worth
	Direction string // if set, the only one that is measured
	Launch    func() (Server, error)
}

// A Server is a running broker.
type Server interface {
	// NewQueue creates an empty queue.
	NewQueue(ctx context.Context, name string) (Queue, error)
	// Close stops the broker.
	Close()
}

// A Queue is used for one run, in one direction.
type Queue interface {
	// Source returns the bridge that copies the queue to a topic.
	Source(topic string) stream.Source
	// Sink returns the bridge that writes to the queue.
	Sink() stream.Database[string, []byte]
	// Send publishes records with a plain client, and returns when it has the acknowledgements that the bridge waits for.
	Send(ctx context.Context, records []*kgo.Record) error
	// Receive returns the next batch from a plain client, or none after about a second. ack is called when Kafka has committed it.
	Receive(ctx context.Context) (records []*kgo.Record, ack func() error, err error)
}

// The directions.
const (
	IntoKafka  = "in"
	OutOfKafka = "out"
)

// Settings select what [Benchmark] measures. [Main] describes them as flags.
type Settings struct {
	Brokers          map[string]Broker
	Only, Direction  string
	Messages, Rounds int
	Embedded         bool
}

// A Result has the median run of the plain loop and of the bridge.
type Result struct {
	Bridge    string      `json:"bridge"`
	Direction string      `json:"direction"`
	Messages  int         `json:"messages"`
	Plain     measurement `json:"plain"`
	Weir      measurement `json:"weir"`
	Ratio     float64     `json:"ratio"` // of the rates
}

// Main is the main function of a benchmark command.
func Main(brokers map[string]Broker) {
	s := Settings{Brokers: brokers}
	flag.StringVar(&s.Only, "only", strings.Join(slices.Sorted(maps.Keys(brokers)), ","), "the bridges to measure")
	flag.StringVar(&s.Direction, "direction", "", "in (to Kafka) or out; default: both")
	flag.IntVar(&s.Messages, "n", 0, "messages per run; default: depends on the broker")
	flag.IntVar(&s.Rounds, "rounds", 3, "runs of each side; the median is reported")
	flag.BoolVar(&s.Embedded, "embedded", false, "use the embedded Kafka broker, to try the benchmark; the figures are not comparable")
	profile := flag.String("cpuprofile", "", "`file` for a CPU profile; pprof -tagfocus side=weir selects the bridge")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := report(ctx, s, *profile); err != nil {
		fmt.Fprintln(os.Stderr, "benchmarks:", err)
		os.Exit(1)
	}
}

func report(ctx context.Context, s Settings, profile string) error {
	if profile != "" {
		file, err := os.Create(profile)
		if err != nil {
			return err
		}
		defer file.Close()
		if err := pprof.StartCPUProfile(file); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}
	results, err := Benchmark(ctx, s)
	printTable(results)
	return err
}

func (s Settings) check() error {
	for name := range strings.SplitSeq(s.Only, ",") {
		if _, ok := s.Brokers[name]; !ok {
			return fmt.Errorf("unknown bridge %q; choose from %v", name, slices.Sorted(maps.Keys(s.Brokers)))
		}
	}
	if s.Rounds < 1 || s.Messages < 0 || !slices.Contains([]string{"", IntoKafka, OutOfKafka}, s.Direction) {
		return fmt.Errorf("-rounds and -n must be positive, and -direction %s or %s", IntoKafka, OutOfKafka)
	}
	return nil
}

// Benchmark starts the servers, and measures each selected bridge.
func Benchmark(ctx context.Context, s Settings) (results []Result, err error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	kafka, stop, err := StartKafka(s.Embedded)
	if err != nil {
		return nil, err
	}
	defer stop()
	for name := range strings.SplitSeq(s.Only, ",") {
		more, err := measureBroker(ctx, s, kafka, name)
		if results = append(results, more...); err != nil {
			return results, fmt.Errorf("%s: %w", name, err)
		}
	}
	return results, nil
}

// StartKafka starts a real or an embedded broker.
func StartKafka(isEmbedded bool) (addresses []string, stop func(), _ error) {
	if isEmbedded {
		cluster, err := embedded.Start()
		if err != nil {
			return nil, nil, err
		}
		return cluster.ListenAddrs(), cluster.Close, nil
	}
	b, err := measure.Broker(kafkatest.Heap("1g"))
	if err != nil {
		return nil, nil, err
	}
	return b.Addrs(), b.Close, nil
}

func measureBroker(ctx context.Context, s Settings, kafka []string, name string) (results []Result, _ error) {
	b := s.Brokers[name]
	server, err := b.Launch()
	if err != nil {
		return nil, err
	}
	defer server.Close()
	for _, direction := range []string{IntoKafka, OutOfKafka} {
		if direction != cmp.Or(s.Direction, direction) || direction != cmp.Or(b.Direction, direction) {
			continue
		}
		r := Result{Bridge: name, Direction: direction, Messages: cmp.Or(s.Messages, b.Messages)}
		runs := map[bool][]measurement{}
		for i := range 2 * s.Rounds {
			isWeir := (i+1)/2%2 == 0 // Weir, plain, plain, Weir: neither side always finds the servers warmer
			m, err := timeCopy(ctx, kafka, server, direction, r.Messages, isWeir)
			if err != nil {
				return results, fmt.Errorf("direction %s, Weir=%t: %w", direction, isWeir, err)
			}
			runs[isWeir] = append(runs[isWeir], m)
		}
		r.Plain, r.Weir = median(runs[false]), median(runs[true])
		r.Ratio = r.Weir.PerSecond / r.Plain.PerSecond
		if err := json.NewEncoder(os.Stdout).Encode(r); err != nil {
			return results, err
		}
		results = append(results, r)
	}
	return results, nil
}

func median(runs []measurement) measurement {
	slices.SortFunc(runs, func(a, b measurement) int { return cmp.Compare(a.PerSecond, b.PerSecond) })
	return runs[len(runs)/2]
}

func printTable(results []Result) {
	if len(results) == 0 {
		return
	}
	fmt.Fprintln(os.Stderr, "| Bridge | Direction | Plain loop, messages/s | Weir, messages/s | Ratio | Plain, CPU µs | Weir, CPU µs |")
	fmt.Fprintln(os.Stderr, "|---|---|--:|--:|--:|--:|--:|")
	for _, r := range results {
		fmt.Fprintf(os.Stderr, "| %s | %s | %.0f | %.0f | %.0f %% | %.1f | %.1f |\n",
			r.Bridge, r.Direction, r.Plain.PerSecond, r.Weir.PerSecond, 100*r.Ratio, r.Plain.CPUMicros, r.Weir.CPUMicros)
	}
}

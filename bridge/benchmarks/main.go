// Command benchmarks compares each bridge, in each direction, with a plain client loop that waits for the same acknowledgements.
// It starts Kafka and the other brokers, and verifies every message.
//
//	go run ./bridge/benchmarks [-only nats,rabbitmq] [-direction in] [-n 100000] [-rounds 3] > results.jsonl
//
// It prints one JSON object per bridge and direction to standard output, and a Markdown table to standard error. The exit status is 1
// if a run fails or its output is incorrect. benchmarks/README.md describes the method.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/embedded"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/stream"
)

// brokers has an entry for each bridge configuration. The file of each broker adds its own.
var brokers = map[string]broker{}

type broker struct {
	messages  int    // per run, by default: a few seconds' worth
	direction string // if set, the only one that is measured
	launch    func() (server, error)
}

type server interface {
	newQueue(ctx context.Context, name string) (queue, error)
	close()
}

// A queue is used for one run, in one direction.
type queue interface {
	source(topic string) stream.Source
	sink() stream.Database[string, []byte]
	// send publishes records with a plain client, and returns when it has the acknowledgements that the bridge waits for.
	send(ctx context.Context, records []*kgo.Record) error
	// receive returns the next batch from a plain client, or none after about a second. ack is called when Kafka has committed it.
	receive(ctx context.Context) (records []*kgo.Record, ack func() error, err error)
}

const (
	intoKafka  = "in"
	outOfKafka = "out"
)

type settings struct {
	only, direction  string
	messages, rounds int
	embedded         bool
}

// A result has the median run of the plain loop and of the bridge.
type result struct {
	Bridge    string      `json:"bridge"`
	Direction string      `json:"direction"`
	Messages  int         `json:"messages"`
	Plain     measurement `json:"plain"`
	Weir      measurement `json:"weir"`
	Ratio     float64     `json:"ratio"` // of the rates
}

func main() {
	var s settings
	flag.StringVar(&s.only, "only", strings.Join(slices.Sorted(maps.Keys(brokers)), ","), "the bridges to measure")
	flag.StringVar(&s.direction, "direction", "", "in (to Kafka) or out; default: both")
	flag.IntVar(&s.messages, "n", 0, "messages per run; default: depends on the broker")
	flag.IntVar(&s.rounds, "rounds", 3, "runs of each side; the median is reported")
	flag.BoolVar(&s.embedded, "embedded", false, "use the embedded Kafka broker, to try the benchmark; the figures are not comparable")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	results, err := benchmark(ctx, s)
	printTable(results)
	if err != nil {
		fmt.Fprintln(os.Stderr, "benchmarks:", err)
		os.Exit(1)
	}
}

func (s settings) check() error {
	for name := range strings.SplitSeq(s.only, ",") {
		if _, ok := brokers[name]; !ok {
			return fmt.Errorf("unknown bridge %q; choose from %v", name, slices.Sorted(maps.Keys(brokers)))
		}
	}
	if s.rounds < 1 || s.messages < 0 || !slices.Contains([]string{"", intoKafka, outOfKafka}, s.direction) {
		return fmt.Errorf("-rounds and -n must be positive, and -direction %s or %s", intoKafka, outOfKafka)
	}
	return nil
}

func benchmark(ctx context.Context, s settings) (results []result, err error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	kafka, stop, err := startKafka(s.embedded)
	if err != nil {
		return nil, err
	}
	defer stop()
	for name := range strings.SplitSeq(s.only, ",") {
		more, err := measureBroker(ctx, s, kafka, name)
		if results = append(results, more...); err != nil {
			return results, fmt.Errorf("%s: %w", name, err)
		}
	}
	return results, nil
}

func startKafka(isEmbedded bool) (addresses []string, stop func(), _ error) {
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

func measureBroker(ctx context.Context, s settings, kafka []string, name string) (results []result, _ error) {
	b := brokers[name]
	server, err := b.launch()
	if err != nil {
		return nil, err
	}
	defer server.close()
	for _, direction := range []string{intoKafka, outOfKafka} {
		if direction != cmp.Or(s.direction, direction) || direction != cmp.Or(b.direction, direction) {
			continue
		}
		r := result{Bridge: name, Direction: direction, Messages: cmp.Or(s.messages, b.messages)}
		runs := map[bool][]measurement{}
		for i := range 2 * s.rounds {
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

func printTable(results []result) {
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

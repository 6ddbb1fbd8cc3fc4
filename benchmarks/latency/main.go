// Command latency measures the end-to-end latency of exactly-once jobs and its cost in CPU time, and their rate on a backlog when the
// brokers are far away. It compares Weir with Kafka Streams and a bare franz-go loop, starts the brokers, and verifies all output.
//
//	go run ./benchmarks/latency [-only map-10ms,saga] [-sys weir,floor] > results.jsonl
//	go run ./benchmarks/latency -job count -commit-interval 10ms -rate 10,1000 -rtt 2ms
//
// It prints one JSON object per case and run to standard output, and Markdown tables to standard error. The exit status is 1 if a run
// fails or its output is incorrect. See benchmarks/README.md for the method.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/measure"
)

func main() {
	s, err := parseSettings(flag.CommandLine, os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "latency:", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := benchmark(ctx, s); err != nil {
		fmt.Fprintln(os.Stderr, "latency:", err)
		os.Exit(1)
	}
}

func benchmark(ctx context.Context, s settings) error {
	if err := measure.BeginRun(ctx, os.Stdout); err != nil {
		return err
	}
	b := &bench{settings: s, built: map[string]measure.System{}, results: resultSet{}}
	defer b.close()
	if err := b.open(ctx); err != nil {
		return err
	}
	err := b.measureAll(ctx)
	writeTables(os.Stderr, s.cases, b.results)
	return err
}

// A bench holds what all runs share.
type bench struct {
	settings
	dir        string // temporary
	built      map[string]measure.System
	cluster    *kafkatest.Cluster
	brokerPIDs []int
	admin      *kadm.Client
	results    resultSet
}

func (b *bench) stateDir() string { return filepath.Join(b.dir, "state") }

// open builds the jobs and starts the brokers.
func (b *bench) open(ctx context.Context) (err error) {
	if missing := kafkatest.Missing(); missing != "" {
		return errors.New(missing)
	}
	if b.dir, err = os.MkdirTemp("", "weir-latency-"); err != nil {
		return err
	}
	fmt.Fprintln(os.Stderr, "building the jobs")
	if err := b.buildJobs(ctx); err != nil {
		return err
	}
	fmt.Fprintln(os.Stderr, "starting and warming up Kafka")
	if b.cluster, b.brokerPIDs, err = measure.Cluster(b.nodes, kafkatest.Delayable()); err != nil {
		return err
	}
	client, err := b.newClient()
	if err != nil {
		return err
	}
	b.admin = kadm.NewClient(client)
	const topic = "warm-up"
	if err := measure.CreateTopic(ctx, b.admin, topic, partitions); err != nil {
		return err
	}
	return measure.WarmUp(ctx, b.cluster.Addrs(), topic, b.brokerWarmUp)
}

// newClient returns a client for the benchmark's own requests, which are never delayed.
func (b *bench) newClient(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(opts, kgo.SeedBrokers(b.cluster.Addrs()...), kgo.MetadataMinAge(50*time.Millisecond),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
}

func (b *bench) close() {
	if b.admin != nil {
		b.admin.Close()
	}
	if b.cluster != nil {
		b.cluster.Close()
	}
	os.RemoveAll(b.dir)
}

// measureAll performs all repetitions. It continues after a failed run, so that the other results are not lost.
func (b *bench) measureAll(ctx context.Context) (failed error) {
	processes := plan(b.cases, b.systems)
	order := measure.RunOrder(processes, b.reps)
	for i, p := range order {
		r, start := &run{bench: b, process: p, id: fmt.Sprintf("run%04d", i+1), rep: i/len(processes) + 1}, time.Now()
		results, err := r.measure(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		fmt.Fprintf(os.Stderr, "%d of %d: %v on %s took %v\n", i+1, len(order), p.setup, p.system, time.Since(start).Round(time.Second))
		if err != nil {
			fmt.Fprintf(os.Stderr, "%v on %s FAILED: %v\n", p.setup, p.system, err)
			failed, results = errors.New("one or more runs failed; see the errors above"), nil
			for _, rate := range p.rates {
				results = append(results, r.newResult(rate))
			}
		}
		for _, res := range results {
			if err := json.NewEncoder(os.Stdout).Encode(res); err != nil {
				return err
			}
			b.results.add(res)
		}
	}
	return failed
}

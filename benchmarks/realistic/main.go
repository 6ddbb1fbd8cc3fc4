// Command realistic compares Weir with Kafka Streams on jobs that decode orders from compressed topics, on a backlog and at steady
// rates. It starts a Kafka broker, measures each system's process from outside, and verifies all output.
//
//	go run ./benchmarks/realistic [-only map,join] [-sys weir,kstreams] [-loads backlog,5000] > results.jsonl
//
// It prints one JSON object per load to standard output, and Markdown tables to standard error. The exit status is 1 if a run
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
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/java"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/measure"
)

func main() {
	s, err := parseSettings(flag.CommandLine, os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "realistic:", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := benchmark(ctx, s); err != nil {
		fmt.Fprintln(os.Stderr, "realistic:", err)
		os.Exit(1)
	}
}

func benchmark(ctx context.Context, s settings) error {
	set, err := readResults(s.merge)
	if err != nil {
		return err
	}
	if err := set.checkNodes(s); err != nil {
		return err
	}
	if !s.reportOnly {
		b := &bench{settings: s}
		defer b.close()
		if err := b.open(ctx); err != nil {
			return err
		}
		err = b.measureAll(ctx)
		set.replace(b.results)
	}
	writeTables(os.Stderr, set)
	if s.chart != "" {
		err = errors.Join(err, writeChart(s.chart, set))
	}
	return err
}

// A bench holds what all runs share.
type bench struct {
	settings
	dir     string // temporary
	job     string // the binary of the Go jobs
	java    *java.Program
	brokers *brokers
	cluster cluster
	admin   *kadm.Client

	applications int // started so far
	results      []result
}

func (b *bench) stateDir() string { return filepath.Join(b.dir, "state") }

// open builds the jobs and starts the broker.
func (b *bench) open(ctx context.Context) (err error) {
	if missing := kafkatest.Missing() + java.Missing(); missing != "" {
		return errors.New(missing)
	}
	if b.dir, err = os.MkdirTemp("", "weir-bench-"); err != nil {
		return err
	}
	if b.profileDir != "" {
		if err := os.MkdirAll(b.profileDir, 0o755); err != nil {
			return err
		}
	}
	fmt.Fprintln(os.Stderr, "building the jobs")
	if b.job, err = measure.BuildJob(ctx, jobPackage, filepath.Join(b.dir, weir), ""); err != nil {
		return err
	}
	if b.baseCommit != "" {
		if b.baseBinary, err = measure.BuildJob(ctx, jobPackage, filepath.Join(b.dir, weirBase), b.baseCommit); err != nil {
			return err
		}
	}
	if b.java, err = buildJava(ctx); err != nil {
		return err
	}
	fmt.Fprintln(os.Stderr, "starting and warming up Kafka")
	if b.brokers, err = launchBrokers(b.nodes, b.kafka, b.java); err != nil {
		return err
	}
	b.cluster = b.brokers.cluster()
	b.admin, err = kadm.NewOptClient(kgo.SeedBrokers(b.brokers.Addrs()...), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return err
	}
	if err := measure.CreateTopic(ctx, b.admin, warmUpLoad, partitions); err != nil {
		return err
	}
	return measure.WarmUp(ctx, b.brokers.Addrs(), warmUpLoad, b.brokerWarmUp)
}

func (b *bench) close() {
	if b.admin != nil {
		b.admin.Close()
	}
	if b.brokers != nil {
		b.brokers.close()
	}
	os.RemoveAll(b.dir)
}

// measureAll performs the selected runs. It continues after a failed run, so that a long session keeps its other results.
func (b *bench) measureAll(ctx context.Context) (failed error) {
	for _, w := range workloads {
		if !slices.Contains(b.workloads, w.name) {
			continue
		}
		inputs := newInputs(w, b.settings)
		for _, system := range measure.RunOrder(b.systems, b.reps) {
			start := time.Now()
			results, err := b.measure(ctx, system, w, inputs)
			if ctx.Err() != nil {
				return ctx.Err()
			}
			fmt.Fprintf(os.Stderr, "%s on %s took %v\n", w.name, system, time.Since(start).Round(time.Second))
			if err != nil {
				fmt.Fprintf(os.Stderr, "%s on %s FAILED: %v\n", w.name, system, err)
				failed, results = errors.New("one or more runs failed; see the errors above"), nil
				for _, load := range b.loads {
					results = append(results, result{System: system, Workload: w.name, Load: load, Nodes: b.nodes})
				}
			}
			for _, r := range results {
				if err := json.NewEncoder(os.Stdout).Encode(r); err != nil {
					return err
				}
			}
			b.results = append(b.results, results...)
		}
	}
	return failed
}

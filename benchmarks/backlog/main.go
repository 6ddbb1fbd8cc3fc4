// Command backlog starts jobs with a repartition topic on input that already exists, and measures their share of right results and their
// CPU time. It prints a Markdown table. benchmarks/README.md describes the method.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/measure"
)

var allJobs = []string{"stream", "table", "previous", "count"}

type bench struct {
	orders, partitions, reps int
	jobs, systems            []string
	baseCommit, profiles     string

	broker, dir string
	client      *kgo.Client
	runs        int

	weir, base, kafkaStreams measure.System
}

func main() {
	var b bench
	flag.IntVar(&b.orders, "n", 2_000_000, "orders in the backlog")
	flag.IntVar(&b.partitions, "partitions", 6, "partitions of each topic")
	flag.IntVar(&b.reps, "reps", 4, "runs of each job on each system")
	flag.StringVar(&b.baseCommit, "weir-commit", "c6150998", "commit of the system "+weirBase)
	flag.StringVar(&b.profiles, "cpuprofile", "", "`directory` for a CPU profile of each job on Weir")
	jobs := flag.String("only", strings.Join(allJobs, ","), "jobs to run")
	systems := flag.String("sys", strings.Join(allSystems, ","), "systems to run")
	flag.Parse()
	b.jobs, b.systems = measure.List(*jobs), measure.List(*systems)
	if err := b.run(); err != nil {
		log.Fatal(err)
	}
}

func (b *bench) run() (err error) {
	if err := errors.Join(measure.Among("job", allJobs, b.jobs...), measure.Among("system", allSystems, b.systems...)); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if b.dir, err = os.MkdirTemp("", "weir-backlog-"); err != nil {
		return err
	}
	defer os.RemoveAll(b.dir)
	if err := b.build(ctx); err != nil {
		return err
	}
	broker, err := measure.Broker()
	if err != nil {
		return err
	}
	defer broker.Close()
	b.broker = broker.Addr()
	if b.client, err = kgo.NewClient(kgo.SeedBrokers(b.broker)); err != nil {
		return err
	}
	defer b.client.Close()
	want, err := b.writeInput(ctx)
	if err != nil {
		return err
	}
	fmt.Print("| Job | System | Right results | CPU s | Elapsed s |\n|---|---|--:|--:|--:|\n")
	for _, job := range b.jobs {
		if err := b.measureJob(ctx, job, want[job]); err != nil {
			return err
		}
	}
	return nil
}

// measureJob prints the range of the right results, and the median times, of each system that has the job.
func (b *bench) measureJob(ctx context.Context, job string, want answers) error {
	systems := slices.DeleteFunc(slices.Clone(b.systems), func(s string) bool { return isJava(s) && job != "stream" && job != "table" })
	results := map[string][]result{}
	for _, system := range measure.RunOrder(systems, b.reps) {
		r, err := b.runJob(ctx, system, job, want)
		if err == nil && system == weirOrdered && r.right < 1 {
			err = fmt.Errorf("only %.5f%% of the results are right", 100*r.right)
		}
		if err != nil {
			return fmt.Errorf("%s on %s: %w", job, system, err)
		}
		results[system] = append(results[system], r)
	}
	for _, system := range systems {
		runs, least, most := results[system], 1.0, 0.0
		for _, r := range runs {
			least, most = min(least, r.right), max(most, r.right)
		}
		fmt.Printf("| %s | %s | %.1f to %.1f%% | %.2f | %.1f |\n", job, system, 100*least, 100*most,
			measure.Median(runs, func(r result) float64 { return r.cpu.Seconds() }),
			measure.Median(runs, func(r result) float64 { return r.elapsed.Seconds() }))
	}
	return nil
}

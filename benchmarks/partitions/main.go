// Command partitions measures what a job with little input costs on topics with many partitions. It prints a Markdown table.
// benchmarks/README.md describes the method.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/weirstream/weir/internal/test/kit/measure"
)

var allJobs = []string{"ordered", "unordered"}

type bench struct {
	partitions    []int
	jobs, systems []string
	baseCommit    string
	limit, steady time.Duration
	verbose       bool

	dir   string
	built map[string]measure.System
}

// A setup identifies a row of the table.
type setup struct {
	partitions  int
	job, system string
}

func main() {
	var b bench
	flag.StringVar(&b.baseCommit, "weir-commit", "c6150998", "commit of the system "+weirBase)
	flag.DurationVar(&b.limit, "limit", 200*time.Second, "time limit of each start, savepoint and wait for results")
	flag.DurationVar(&b.steady, "steady", 20*time.Second, "duration of the steady input")
	flag.BoolVar(&b.verbose, "v", false, "print the phases and the jobs' warnings to standard error")
	partitions := flag.String("partitions", "25,256,1024", "partition counts to run")
	jobs := flag.String("only", strings.Join(allJobs, ","), "jobs to run")
	systems := flag.String("sys", weir+","+kstreams, "systems to run, of "+strings.Join(allSystems, ", "))
	flag.Parse()
	b.jobs, b.systems = measure.List(*jobs), measure.List(*systems)
	for text := range strings.SplitSeq(*partitions, ",") {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 {
			log.Fatalf("-partitions has %q; use positive numbers, such as 25,256", text)
		}
		b.partitions = append(b.partitions, n)
	}
	if b.steady < time.Second || b.steady > 30*time.Minute {
		log.Fatalf("-steady is %v; use 1s to 30m, so that the input fits in one window", b.steady)
	}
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
	if b.dir, err = os.MkdirTemp("", "weir-partitions-"); err != nil {
		return err
	}
	defer os.RemoveAll(b.dir)
	if err := b.build(ctx); err != nil {
		return err
	}
	fmt.Println("| Partitions | Job | System | Repartition writes | When idle | Traffic of the first start | First start | Next start " +
		"| CPU and memory for a backlog | Savepoint | Output |\n|--:|---|---|--:|--:|--:|--:|--:|--:|--:|---|")
	var failure error
	for _, s := range b.setups() {
		cells, err := b.measureRow(ctx, s)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		cells.print(s)
		if err == nil {
			continue
		}
		log.Printf("%s, job %s, %d partitions: %v", s.system, s.job, s.partitions, err)
		// A time limit is a result for the systems under comparison. For Weir, it may mean lost output.
		if s.system == weir || !errors.Is(err, errOverLimit) {
			failure = errors.New("some runs have failed; see the messages after their rows")
		}
	}
	return failure
}

func (b *bench) setups() (all []setup) {
	for _, partitions := range b.partitions {
		for _, system := range b.systems {
			jobs := b.jobs
			if system == kstreams {
				jobs = []string{"either"} // it orders no repartition topic, so the jobs are the same
			}
			for _, job := range jobs {
				all = append(all, setup{partitions, job, system})
			}
		}
	}
	return all
}

// A row has the cells of one run. Those of phases that did not run are empty.
type row struct {
	steadyWrites, idleWrites, startTraffic            string
	firstStart, nextStart, backlog, savepoint, output string
}

func (r row) print(s setup) {
	if s.needsMemoryStores() {
		s.system += ", stores in memory"
	}
	fmt.Printf("| %d | %s | %s |", s.partitions, s.job, s.system)
	for _, cell := range []string{r.steadyWrites, r.idleWrites, r.startTraffic, r.firstStart, r.nextStart, r.backlog, r.savepoint, r.output} {
		fmt.Printf(" %s |", cmp.Or(cell, "–"))
	}
	fmt.Println()
}

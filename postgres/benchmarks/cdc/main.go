// Command cdc compares change data capture by Weir with Debezium and pg_recvlogical, on one PostgreSQL server and one Kafka broker
// that it starts.
//
//	cd postgres && go run ./benchmarks/cdc [-n 500000] [-reps 1] [-only weir,debezium]
//
// Each reader runs as a process of its own. After a warm-up, it drains a backlog of changes. Its output must have one record for each
// change and must reproduce the table. The command prints one JSON object per run to standard output and a table of medians to
// standard error. It exits with status 1 if a run fails or gives a wrong result.
//
//	cd postgres && go run ./benchmarks/cdc -repair 100000,1000000 [-reps 1]
//
// With -repair, it measures only how Weir copies a table of each size again, and deletes the tenth of its rows that a dropped partition
// had. It prints one JSON object and one row of the table per run.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/sys/port"
	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/postgres/internal/pgtest"
)

// contender is a program that reads the publication.
type contender struct {
	name  string
	start func(context.Context, *run) (output, error)
}

var contenders = []contender{
	{"weir", startWeir},
	{"debezium", func(ctx context.Context, r *run) (output, error) { return startDebezium(ctx, r, false) }},
	{"debezium-unwrapped", func(ctx context.Context, r *run) (output, error) { return startDebezium(ctx, r, true) }},
	{"pg_recvlogical", startRecvlogical},
}

func names() (all []string) {
	for _, c := range contenders {
		all = append(all, c.name)
	}
	return all
}

// result holds the measurements of one run.
type result struct {
	Reader        string  `json:"reader"`
	Rows          int     `json:"rows"`
	RowsS         float64 `json:"rows_s"`
	RowsPerCPUS   float64 `json:"rows_per_cpu_s"`    // of the reader's process, user and system
	RowsPerDBCPUS float64 `json:"rows_per_db_cpu_s"` // of the WAL sender
	PeakMiB       float64 `json:"peak_mib"`          // the reader's resident memory
}

func main() {
	if os.Getenv(weirEnv) != "" {
		runWeir()
	}
	n := flag.Int("n", 500_000, "number of changes to measure; the warm-up has half as many")
	reps := flag.Int("reps", 1, "number of repetitions")
	only := flag.String("only", strings.Join(names(), ","), "comma-separated readers to run")
	var repairs []int
	flag.Func("repair", "measure the repeated copy instead, for comma-separated numbers of `rows`", func(list string) error {
		for text := range strings.SplitSeq(list, ",") {
			rows, err := strconv.Atoi(text)
			if err != nil || rows < 10 {
				return errors.New("each number of rows must be at least 10")
			}
			repairs = append(repairs, rows)
		}
		return nil
	})
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := benchmark(ctx, *n, *reps, strings.Split(*only, ","), repairs); err != nil {
		fmt.Fprintln(os.Stderr, "cdc:", err)
		os.Exit(1)
	}
}

func benchmark(ctx context.Context, n, reps int, only []string, repairs []int) error {
	for _, name := range only {
		if !slices.Contains(names(), name) {
			return fmt.Errorf("-only: unknown reader %s; choose from %s", name, strings.Join(names(), ", "))
		}
	}
	if n < 100*changesPerTransaction || reps < 1 {
		return fmt.Errorf("-n must be at least %d, and -reps at least 1", 100*changesPerTransaction)
	}
	if why := pgtest.Missing(); why != "" {
		return errors.New(why)
	}
	broker, err := measure.Broker()
	if err != nil {
		return err
	}
	defer broker.Close()
	tcpPort, err := port.Reserve() // Java's driver has no Unix sockets, so all readers use TCP
	if err != nil {
		return err
	}
	server, err := pgtest.Launch(append(pgtest.Logical, "listen_addresses='127.0.0.1'", fmt.Sprint("port=", tcpPort), "max_wal_size=4GB",
		"autovacuum=off")...)
	if err != nil {
		return err
	}
	defer server.Close()
	template := run{port: tcpPort, brokers: broker.Addrs()}
	if repairs != nil {
		return benchmarkRepairs(ctx, template, reps, repairs)
	}
	return compareReaders(ctx, template, n, reps, only)
}

func benchmarkRepairs(ctx context.Context, template run, reps int, sizes []int) error {
	table := "| Rows | Deleted | Seconds until copied | Seconds until deleted | Peak MiB of the first copy | Peak MiB |\n" +
		"|--:|--:|--:|--:|--:|--:|\n"
	for i, rows := range slices.Repeat(sizes, reps) {
		r := template
		r.name = fmt.Sprint("repair_", i)
		measured, err := perform(ctx, &r, func(ctx context.Context) (repairResult, error) { return r.measureRepair(ctx, rows) })
		if err != nil {
			return fmt.Errorf("%d rows: %w", rows, err)
		}
		if err := json.NewEncoder(os.Stdout).Encode(measured); err != nil {
			return err
		}
		table += fmt.Sprintf("| %d | %d | %.1f | %.1f | %.0f | %.0f |\n",
			rows, measured.Deleted, measured.CopyS, measured.TotalS, measured.FirstCopyPeakMiB, measured.PeakMiB)
	}
	fmt.Fprint(os.Stderr, table)
	return nil
}

func compareReaders(ctx context.Context, template run, n, reps int, only []string) error {
	var results []result
	for rep := range reps {
		for i, c := range contenders {
			if !slices.Contains(only, c.name) {
				continue
			}
			r := template
			r.name = fmt.Sprintf("run_%d_%d", rep, i)
			measured, err := perform(ctx, &r, func(ctx context.Context) (result, error) { return r.measure(ctx, c, n/changesPerTransaction) })
			if err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
			if err := json.NewEncoder(os.Stdout).Encode(measured); err != nil {
				return err
			}
			results = append(results, measured)
		}
	}
	report(os.Stderr, results)
	return nil
}

// report writes the medians. Weir is compared with the better of Debezium's configurations.
func report(w io.Writer, results []result) {
	fmt.Fprintln(w, "| Reader | Rows per second | Per reader CPU-second | Per WAL sender CPU-second | Peak MiB |\n|---|--:|--:|--:|--:|")
	perCPU := map[string]float64{}
	for _, name := range names() {
		runs := slices.DeleteFunc(slices.Clone(results), func(r result) bool { return r.Reader != name })
		median := func(of func(result) float64) float64 { return measure.Median(runs, of) }
		if len(runs) > 0 {
			perCPU[name] = median(func(r result) float64 { return r.RowsPerCPUS })
			fmt.Fprintf(w, "| `%s` | %.0f | %.0f | %.0f | %.0f |\n", name, median(func(r result) float64 { return r.RowsS }), perCPU[name],
				median(func(r result) float64 { return r.RowsPerDBCPUS }), median(func(r result) float64 { return r.PeakMiB }))
		}
	}
	if debezium := max(perCPU["debezium"], perCPU["debezium-unwrapped"]); debezium > 0 && perCPU["weir"] > 0 {
		fmt.Fprintf(w, "\nWeir captures %.1f times as many rows per CPU-second as Debezium.\n", perCPU["weir"]/debezium)
	}
}

package childapp

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	runtimemetrics "runtime/metrics"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// A Config is passed to a child process as command-line flags. Zero values select Weir's defaults.
type Config struct {
	Job         string
	Brokers     string // host:port, comma-separated
	Client      int    // identifies the instance in simulated network partitions; 0 disables them
	Instance    string
	Dir         string
	Workers     int
	Commit      time.Duration // CommitInterval
	Age         time.Duration // CheckpointAge
	Session     time.Duration
	Transaction time.Duration
	Standbys    int
	Once        bool   // exit at the end of the input
	Seed        uint64 // for the random choices of the child
}

func (c *Config) flags(f *flag.FlagSet) {
	f.StringVar(&c.Job, "job", "", "name of the job to run")
	f.StringVar(&c.Brokers, "brokers", "", "host:port of the brokers, comma-separated")
	f.IntVar(&c.Client, "client", 0, "client number for simulated network partitions; 0 disables them")
	f.StringVar(&c.Instance, "instance", "", "instance id")
	f.StringVar(&c.Dir, "dir", "", "state directory")
	f.IntVar(&c.Workers, "workers", 0, "workers")
	f.DurationVar(&c.Commit, "commit", 0, "commit interval")
	f.DurationVar(&c.Age, "age", 0, "checkpoint age")
	f.DurationVar(&c.Session, "session", 0, "session timeout")
	f.DurationVar(&c.Transaction, "transaction", 0, "transaction timeout")
	f.IntVar(&c.Standbys, "standbys", 0, "standbys of each task")
	f.BoolVar(&c.Once, "once", false, "exit at the end of the input")
	f.Uint64Var(&c.Seed, "seed", 0, "seed of the random choices")
}

// IsChild reports whether this process was started by Launch. If so, main must call Run and exit.
func IsChild() bool { return len(os.Args) > 1 && os.Args[1] == "child" }

func (c *Config) args() []string {
	return []string{
		"child", "-job=" + c.Job, fmt.Sprint("-once=", c.Once), fmt.Sprint("-client=", c.Client), fmt.Sprint("-workers=", c.Workers),
		fmt.Sprint("-standbys=", c.Standbys), fmt.Sprint("-seed=", c.Seed),
		"-brokers=" + c.Brokers, "-instance=" + c.Instance, "-dir=" + c.Dir, fmt.Sprint("-commit=", c.Commit),
		fmt.Sprint("-age=", c.Age), fmt.Sprint("-session=", c.Session), fmt.Sprint("-transaction=", c.Transaction),
	}
}

const childMemory = 192 << 20

// Run runs an application until SIGINT or SIGTERM and returns the exit code. prepare builds the topology and may adjust
// the configuration. The log and periodic Status lines go to standard output as JSON. The process exits when standard
// input is closed, which means that the parent has died.
func Run(prepare func(c Config, cfg *stream.Config) (*stream.Topology, error)) int {
	var c Config
	f := flag.NewFlagSet("child", flag.ContinueOnError)
	c.flags(f)
	if err := f.Parse(os.Args[2:]); err != nil {
		return 2
	}
	log := slog.New(slog.NewJSONHandler(os.Stdout, nil))
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(3)
	}()
	if err := c.run(ctx, log, prepare); err != nil {
		log.Error("the app has stopped", "error", err)
		return 1
	}
	return 0
}

func (c *Config) run(ctx context.Context, log *slog.Logger, prepare func(Config, *stream.Config) (*stream.Topology, error)) error {
	metrics := prometheus.NewRegistry()
	cfg := stream.Config{
		Brokers: strings.Split(c.Brokers, ","), Instance: c.Instance, StateDir: c.Dir, Workers: c.Workers, MemoryLimit: childMemory,
		CommitInterval: c.Commit, CheckpointAge: c.Age, SessionTimeout: c.Session, TransactionTimeout: c.Transaction,
		Standbys: c.Standbys,
		Logger:   log, Metrics: metrics,
	}
	if c.Client > 0 {
		cfg.Client = append(cfg.Client, kgo.Dialer(kafkatest.Through(c.Client)))
	}
	topology, err := prepare(*c, &cfg)
	if err != nil {
		return err
	}
	app, err := topology.Build(cfg)
	if err != nil {
		return fmt.Errorf("cannot build the app: %w", err)
	}
	reported := make(chan struct{})
	rctx, stop := context.WithCancel(context.Background())
	go func() {
		defer close(reported)
		report(rctx, metrics, app.Ready)
	}()
	if c.Once {
		err = app.RunUntilEnd(ctx)
	} else {
		err = app.Run(ctx)
	}
	stop()
	<-reported
	return err
}

// A Status is a snapshot of the metrics that a child process reports to its parent.
type Status struct {
	Ready     bool     `json:"ready"`
	Replayed  float64  `json:"replayed"`  // records of changelogs since the start
	Remaining float64  `json:"remaining"` // records of changelogs still to be replayed
	In        float64  `json:"in"`        // committed input records
	Commits   []uint64 `json:"commits"`   // cumulative latency histogram: at most 1 ms, 2 ms, 4 ms, ...
	Aborts    float64  `json:"aborts"`
	Rebuilds  float64  `json:"rebuilds"`
	Unwritten float64  `json:"unwritten"`
	LostTails float64  `json:"lost_tails"`
	Copies    float64  `json:"copies"`  // standby replicas that are ready
	Lagging   float64  `json:"lagging"` // standby replicas that are not ready, or have fallen behind since

	Goroutines float64 `json:"goroutines"`
	Heap       float64 `json:"heap"` // bytes in use
}

// StatusEvery is the interval between status reports. It is short enough to observe a restore in progress.
const StatusEvery = 20 * time.Millisecond

// report writes the status until ctx ends. It reads the metrics, as an operator of the app would.
func report(ctx context.Context, from prometheus.Gatherer, ready func() error) {
	t := time.NewTicker(StatusEvery)
	defer t.Stop()
	out := json.NewEncoder(os.Stdout)
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
			v, commits := sums(from)
			goroutines, heap := runtimeUsage()
			_ = out.Encode(map[string]Status{"status": {
				Ready: ready() == nil, Replayed: v["weir_restored_records"], Remaining: v["weir_restore_remaining_records"],
				In: v["weir_records_in_total"], Commits: commits, Aborts: v["weir_aborts_total"],
				Rebuilds: v["weir_client_rebuilds_total"], Unwritten: v["weir_unwritten_rows"], LostTails: v["weir_lost_tails_total"],
				Copies: v["weir_state_copies_ready"], Lagging: v["weir_state_copies_not_ready"], Goroutines: goroutines, Heap: heap,
			}})
		}
	}
}

// runtimeUsage returns the number of goroutines and the heap bytes in use.
func runtimeUsage() (goroutines, heap float64) {
	s := []runtimemetrics.Sample{{Name: "/sched/goroutines:goroutines"}, {Name: "/memory/classes/heap/objects:bytes"}}
	runtimemetrics.Read(s)
	return float64(s[0].Value.Uint64()), float64(s[1].Value.Uint64())
}

// sums adds up each metric over its labels, and counts commits by how long they took.
func sums(from prometheus.Gatherer) (sum map[string]float64, commits []uint64) {
	sum = map[string]float64{}
	families, err := from.Gather()
	if err != nil {
		return sum, nil
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			sum[f.GetName()] += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			if f.GetName() == "weir_commit_seconds" {
				for _, b := range m.GetHistogram().GetBucket() {
					commits = append(commits, b.GetCumulativeCount())
				}
			}
		}
	}
	return sum, commits
}

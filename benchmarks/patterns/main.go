// Command patterns measures the examples of the guides to work queues and hot keys on a real Kafka broker, and verifies their output.
// It prints Markdown tables. benchmarks/README.md describes the method.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/stream"
)

type bench struct {
	jobs, payments int
	brokers        []string
	dir            string
	client         *kgo.Client
}

func main() {
	var b bench
	flag.IntVar(&b.jobs, "jobs", 5000, "jobs per task of the work queue")
	flag.IntVar(&b.payments, "payments", 500_000, "records of the hot key benchmark")
	flag.Parse()
	if err := b.run(); err != nil {
		log.Fatal(err)
	}
}

func (b *bench) run() (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, 30*time.Minute)
	defer cancel()
	broker, err := measure.Broker()
	if err != nil {
		return err
	}
	defer broker.Close()
	if b.dir, err = os.MkdirTemp("", "weir-patterns-"); err != nil {
		return err
	}
	defer os.RemoveAll(b.dir)
	b.brokers = broker.Addrs()
	if b.client, err = kgo.NewClient(kgo.SeedBrokers(b.brokers...), kgo.MetadataMinAge(100*time.Millisecond)); err != nil {
		return err
	}
	defer b.client.Close()
	if err := b.measureHotKey(ctx); err != nil {
		return err
	}
	fmt.Println()
	return b.measureWorkQueue(ctx)
}

func (b *bench) createTopics(ctx context.Context, partitions int32, names ...string) (err error) {
	for _, name := range names {
		err = errors.Join(err, measure.CreateTopic(ctx, kadm.NewClient(b.client), name, partitions))
	}
	return err
}

func (b *bench) build(top *stream.Topology, id string, workers int) (*stream.App, error) {
	dir, err := os.MkdirTemp(b.dir, "")
	if err != nil {
		return nil, err
	}
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
	return top.Build(stream.Config{Brokers: b.brokers, ID: id, StateDir: dir, Workers: workers, Logger: logger})
}

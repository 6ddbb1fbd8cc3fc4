package throughput

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"os"
	"runtime"
	"runtime/pprof"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// The sizes of a run.
const (
	Partitions = 4    // of each topic
	BatchSize  = 5000 // of the plain loop out of Kafka, as in Into
	runTimeout = 10 * time.Minute
)

// A measurement covers the time from the first read of a backlog to the last acknowledgement. It excludes joining groups.
type measurement struct {
	PerSecond  float64 `json:"messages_per_second"`
	CPUMicros  float64 `json:"cpu_microseconds_per_message"` // of this process, without the servers
	Duplicates int     `json:"duplicates"`
}

// A run copies a backlog between a new queue and a new topic.
type run struct {
	kafka    []string
	topic    string
	queue    Queue
	messages int

	begin     sync.Once
	started   time.Time
	startCPU  time.Duration
	delivered atomic.Int64
	reached   [Partitions]atomic.Int64 // out of Kafka: the number of delivered records of each partition
	result    measurement              // set before finished is closed
	finished  chan struct{}            // closed when all messages are delivered
}

// timeCopy runs the bridge or the plain loop once, and verifies its output.
func timeCopy(ctx context.Context, kafka []string, s Server, direction string, messages int, isWeir bool) (m measurement, err error) {
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	r := &run{kafka: kafka, topic: "bench-" + strings.ToLower(rand.Text()[:10]), messages: messages, finished: make(chan struct{})}
	client, err := r.client(kgo.DefaultProduceTopic(r.topic))
	if err != nil {
		return m, err
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(ctx, Partitions, 1, nil, r.topic); err != nil {
		return m, err
	}
	if r.queue, err = s.NewQueue(ctx, r.topic); err != nil {
		return m, err
	}
	fill, plain, weir, verify := r.queue.Send, r.plainIn, r.weirIn, r.verifyTopic
	if direction == OutOfKafka {
		fill = func(ctx context.Context, records []*kgo.Record) error {
			return client.ProduceSync(ctx, records...).FirstErr()
		}
		plain, weir, verify = r.plainOut, r.weirOut, r.verifyQueue
	}
	for first := 0; first < messages; first += BatchSize {
		if err := fill(ctx, generate(first, min(BatchSize, messages-first))); err != nil {
			return m, err
		}
	}
	runtime.GC()
	if isWeir {
		pprof.Do(ctx, pprof.Labels("side", "weir"), func(ctx context.Context) { err = r.untilFinished(ctx, weir) })
	} else {
		err = plain(ctx)
	}
	if err == nil {
		r.result.Duplicates, err = verify(ctx)
	}
	return r.result, err
}

func (r *run) client(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(opts, kgo.SeedBrokers(r.kafka...), kgo.MetadataMinAge(100*time.Millisecond))...)
}

func (r *run) start() { r.begin.Do(func() { r.started, r.startCPU = time.Now(), proc.OwnCPU() }) }

// OnFetchBatchRead is a client hook that starts the measurement out of Kafka.
func (r *run) OnFetchBatchRead(_ kgo.BrokerMetadata, topic string, _ int32, _ kgo.FetchBatchMetrics) {
	if topic == r.topic {
		r.start()
	}
}

// count records that n more messages were acknowledged, and ends the measurement with the last one.
func (r *run) count(n int) {
	if total := int(r.delivered.Add(int64(n))); total >= r.messages && total-n < r.messages {
		r.start() // orders the reads of the start time
		r.result.PerSecond = float64(r.messages) / time.Since(r.started).Seconds()
		r.result.CPUMicros = float64((proc.OwnCPU() - r.startCPU).Microseconds()) / float64(r.messages)
		close(r.finished)
	}
}

func (r *run) isFinished() bool { return int(r.delivered.Load()) >= r.messages }

// untilFinished runs a bridge with default settings, and stops it when it has delivered the backlog.
func (r *run) untilFinished(ctx context.Context, bridge func(context.Context, stream.Config) error) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		select {
		case <-r.finished:
			stop()
		case <-ctx.Done():
		}
	}()
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	err := bridge(ctx, stream.Config{Brokers: r.kafka, ID: r.topic, Logger: log})
	if !r.isFinished() {
		err = errors.Join(err, ctx.Err(), errors.New("the bridge stopped before it had delivered the backlog"))
	}
	return err
}

func (r *run) weirIn(ctx context.Context, cfg stream.Config) error {
	return stream.Ingest(ctx, cfg, &countedSource{Source: r.queue.Source(r.topic), run: r})
}

type countedSource struct {
	stream.Source
	run   *run
	batch int
}

func (s *countedSource) Open(ctx context.Context, position []byte) error {
	s.run.start()
	return s.Source.Open(ctx, position)
}

func (s *countedSource) Next(ctx context.Context) (records []*kgo.Record, position []byte, err error) {
	records, position, err = s.Source.Next(ctx)
	s.batch = len(records)
	return records, position, err
}

func (s *countedSource) Ack(ctx context.Context) error {
	defer s.run.count(s.batch)
	return s.Source.Ack(ctx)
}

func (r *run) weirOut(ctx context.Context, cfg stream.Config) error {
	top := stream.New(r.topic)
	top.Stream(stream.NewTopic(r.topic, serde.String, serde.Bytes)).Into("target", countedTarget{r.queue.Sink(), r})
	cfg.Client = []kgo.Opt{kgo.WithHooks(r)}
	app, err := top.Build(cfg)
	if err != nil {
		return err
	}
	return app.Run(ctx)
}

type countedTarget struct {
	stream.Database[string, []byte]
	run *run
}

func (t countedTarget) Apply(ctx context.Context, c stream.Claim, records []stream.Record[string, []byte], position int64) error {
	err := t.Database.Apply(ctx, c, records, position)
	// By input offset, because an Apply that a rebalance interrupts may be repeated, or may have stored a part of its records.
	if err == nil && len(records) > 0 {
		last := records[len(records)-1].Origin
		t.run.count(int(last.Offset + 1 - t.run.reached[last.Partition].Swap(last.Offset+1)))
	}
	return err
}

package shop

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/wait"
)

// Config describes an application and the input that it has before the traffic starts.
type Config struct {
	App       string
	Brokers   string // separated by commas
	Tasks     int32
	Accounts  int64         // at least MinAccounts
	NoteBytes int           // pads each account
	Backlog   int64         // payments
	Timeout   time.Duration // limits each wait
}

// A Shop is one application on a cluster. Its methods belong to one goroutine.
type Shop struct {
	Config
	client *kgo.Client
	admin  *kadm.Client
	input  *input

	verified int64   // the number of payments when Backfilled was last verified
	replay   *replay // nil unless a savepoint has been restored
}

// Open creates the topics and writes the backlog. Unless it fails, the caller must call Close.
func Open(ctx context.Context, cfg Config) (_ *Shop, err error) {
	s := &Shop{Config: cfg}
	if s.client, err = kgo.NewClient(s.options(kgo.MaxBufferedRecords(1 << 16))...); err != nil {
		return nil, err
	}
	s.admin, s.input = kadm.NewClient(s.client), newInput(cfg, s.client)
	if err = s.createTopics(ctx, append(s.sinks(), s.App+accounts, s.App+payments)); err == nil {
		err = s.input.writeBacklog(ctx)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Close releases the client.
func (s *Shop) Close() { s.client.Close() }

// Twin returns another application on the same input, with sinks of its own. It is closed with s.
func (s *Shop) Twin(ctx context.Context, app string) (*Shop, error) {
	twin := &Shop{Config: s.Config, client: s.client, admin: s.admin, input: s.input}
	twin.App = app
	return twin, twin.createTopics(ctx, twin.sinks())
}

// Args returns the arguments that make this program a release of the job.
func (s *Shop) Args(r Release) []string {
	return []string{"-shop=" + s.App, "-input=" + s.input.App, "-release=" + string(r)}
}

func (s *Shop) options(more ...kgo.Opt) []kgo.Opt {
	return append(more, kgo.SeedBrokers(strings.Split(s.Brokers, ",")...), kgo.MetadataMinAge(100*time.Millisecond))
}

func (s *Shop) sinks() []string {
	return []string{s.App + receipts, s.App + spending, s.App + sales, s.App + alerts, s.App + regions, s.App + volumes, s.App + refunds}
}

func (s *Shop) createTopics(ctx context.Context, names []string) error {
	created, err := s.admin.CreateTopics(ctx, s.Tasks, -1, nil, names...)
	if err := errors.Join(err, created.Error()); err != nil {
		return err
	}
	return wait.For(ctx, s.Timeout, func() error {
		_, err := topicio.List(ctx, s.client, topicio.HighWatermark, names...)
		return err
	})
}

// Inventory reads the application's inventory.
func (s *Shop) Inventory(ctx context.Context) (*inventory.Inventory, error) {
	tail, err := (&inventory.Log{Topic: inventory.TopicOf(s.App), Options: s.options()}).Tail()
	if err != nil {
		return nil, err
	}
	defer tail.Close()
	err = tail.Sync(ctx)
	inv, _ := tail.Current()
	return inv, err
}

// AwaitProcessed waits until a release has committed the present input, and then what that has put into its repartition topics.
func (s *Shop) AwaitProcessed(ctx context.Context, r Release) error {
	if err := s.awaitCommitted(ctx, s.input.App+accounts, s.input.App+payments); err != nil {
		return err
	}
	internal := []string{s.App + "-by-merchant-repartition"}
	if r == Backfilled {
		internal = append(internal, s.App+"-by-region-repartition")
	}
	return s.awaitCommitted(ctx, internal...)
}

func (s *Shop) awaitCommitted(ctx context.Context, topics ...string) error {
	ends, err := topicio.List(ctx, s.client, topicio.HighWatermark, topics...)
	if err != nil {
		return err
	}
	return wait.For(ctx, s.Timeout, func() error {
		offsets, err := s.admin.FetchOffsets(ctx, s.App)
		maps.DeleteFunc(ends, func(p client.TopicPartition, end int64) bool { return offsets[p.Topic][p.Partition].At >= end })
		if err == nil && len(ends) > 0 {
			return fmt.Errorf("consumer group %s has not reached %v", s.App, ends)
		}
		return err
	})
}

package ingest

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/topics"
)

const (
	// Grace is how long in-flight work may take to finish or abort after a cancellation.
	Grace = 5 * time.Second

	brokerTimeout = time.Minute
	metadataAge   = 100 * time.Millisecond // lets a client find a topic soon after its creation

	// franz-go's bounds and default for the size of a record batch.
	minBatchBytes, noLimit, defaultBatchBytes = 512, 1 << 30, 1_000_012
)

// Config holds the settings of a [Loop], with defaults applied.
type Config struct {
	App                 string // for dead letters
	Name                string // of the position topic, which is created before the election
	Brokers             []string
	Client              []kgo.Opt // without unsupported options
	Replication         int
	InternalTopicConfig map[string]string
	TransactionTimeout  time.Duration
	MaxBackoff          time.Duration // between sessions
	Policy              flow.Policy
	Log                 *slog.Logger
	Terms               Terms
	MemoryLimit         int64  // limits the batches that Kafka clients fetch, also those of the source; 0 for the default
	StateDir            string // for temporary files of the source; optional, and need not exist

	// SourceKeepsBatch says that the source durably stores its current batch under its position, as the outbox does. Such a source is
	// reopened after every error, and detects a lost position itself. Its position topic holds nothing but keys and values.
	SourceKeepsBatch bool

	// SizeRemedy, if set, returns the advice for a record that is too large, to be appended to the error. Such a record is then no reason
	// to stop: the source is reopened until its topic accepts the record, or until it returns a smaller one.
	SizeRemedy func(*kgo.Record) string

	uncompressed bool // the brokers have rejected a codec; belongs to the Loop's goroutine
}

// Terms are the words that messages use.
type Terms struct {
	Subject       string                   // such as "the relay"
	PositionTopic string                   // such as "progress topic"
	Destination   string                   // such as "event topic"
	Record        func(*kgo.Record) string // such as "event 7"
}

// Check returns an error if no client or position topic can be created from c. It opens no connections.
func (c *Config) Check() error {
	if len(c.Brokers) == 0 {
		return errors.New("no brokers: set Config.Brokers")
	}
	if i := slices.Index(c.Client, nil); i >= 0 {
		return fmt.Errorf("Config.Client[%d] is nil", i)
	}
	if err := kgo.ValidateOpts(c.clientOptions()...); err != nil {
		return fmt.Errorf("invalid Config.Brokers or Config.Client: %w", err)
	}
	return topics.CheckOverrides(c.InternalTopicConfig)
}

// clientOptions returns the options of all clients. Config.Client overrides the defaults.
func (c *Config) clientOptions(defaults ...kgo.Opt) []kgo.Opt {
	unlimited := func(topic string) int32 {
		if topic == "" { // franz-go validates this value against the request size limit
			return minBatchBytes
		}
		return noLimit
	}
	codecs := []kgo.CompressionCodec{kgo.Lz4Compression(), kgo.NoCompression()}
	if c.uncompressed {
		codecs = nil
	}
	return slices.Concat([]kgo.Opt{
		kgo.ProducerBatchCompression(codecs...), kgo.ProducerBatchMaxBytesFn(unlimited),
		kgo.MetadataMinAge(metadataAge), client.LimitBatches(c.MemoryLimit),
	}, defaults, c.Client, []kgo.Opt{kgo.SeedBrokers(c.Brokers...)})
}

// permanent marks err as needing an operator.
func permanent(err error) error { return &flow.PermanentError{Err: err} }

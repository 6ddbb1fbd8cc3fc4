package globaltable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
)

// Reader consumes the topics of all of an instance's global tables with one client. A single goroutine calls Load and
// then Follow.
type Reader struct {
	Tables        []*Table
	Options       []kgo.Opt           // Kafka client options
	Batches       *client.BatchBudget // optional
	Admin         *kadm.Client
	Ends          client.OffsetLister
	IgnoreEpochs  bool // see client.Capabilities.ValidatesEpochs
	Log           *slog.Logger
	OnWait        func(doing string) // receives a status text while Load is waiting
	Count         func(t *Table)     // called after each poll, to update metrics
	OnTruncated   func(topic string) // optional; called when log truncation is detected
	OnBlocked     func(why error)    // optional; called with a transient serde error, and with nil on recovery
	CheckInterval time.Duration      // interval of checks for recreated topics and new partitions; 0 for the default

	client *client.Consumer
}

const defaultCheckInterval = 30 * time.Second

// errStartAdvanced means that the log start offset moved past the read position.
var errStartAdvanced = errors.New("records were deleted before they were read into the global table")

// errTruncated means that log truncation removed records that had been read.
var errTruncated = errors.New("log truncation removed records that were already read")

// Load blocks until every table has caught up with the current end of its topic.
func (r *Reader) Load(ctx context.Context) error {
	for {
		err := r.load(ctx)
		if !errors.Is(err, errStartAdvanced) && !errors.Is(err, errTruncated) {
			return err
		}
		r.Log.Warn("reloading a global table", "because", err)
	}
}

func (r *Reader) load(ctx context.Context) error {
	r.Close()
	from, behind := map[string]map[int32]kgo.Offset{}, map[*Table]int64{}
	for _, t := range r.Tables {
		var topic Topic
		err := client.Retry(ctx, r.Log, func() (err error) {
			if topic, err = r.topic(ctx, t.Node.Topic); err == nil {
				topic.Truncated, err = client.FindTruncated(ctx, r.Admin, t.readTo())
			}
			return err
		})
		if err != nil {
			return err
		}
		why, err := t.Begin(topic, time.Now().UnixMilli())
		if err != nil {
			return err
		}
		level := slog.LevelWarn
		if len(topic.Truncated) > 0 {
			level = slog.LevelError
			r.lost(t.Node.Topic)
		}
		if why != "" {
			r.Log.Log(ctx, level, "local state of a global table is unusable; reloading it from its topic", "table", t.Node.Name, "because", why)
		}
		behind[t] = t.Lag()
		from[t.Node.Topic] = map[int32]kgo.Offset{}
		for p, next := range t.Next() {
			from[t.Node.Topic][p] = kgo.NewOffset().At(next)
			if epoch, ok := t.extent.Epochs[p]; ok && !r.IgnoreEpochs {
				from[t.Node.Topic][p] = kgo.NewOffset().At(next).WithEpoch(epoch)
			}
		}
	}
	var err error
	r.client, err = r.Batches.NewConsumer(client.ReaderBytes, append(append([]kgo.Opt{}, r.Options...), kgo.ConsumePartitions(from),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.ConsumeResetOffset(kgo.NoResetOffset()))...)
	if err != nil {
		return fmt.Errorf("cannot create a Kafka client: %w", err)
	}
	began, progress := time.Now(), time.Now()
	for left := r.remaining(); left > 0; {
		if err := r.poll(ctx, time.Second); err != nil {
			return err
		}
		now := r.remaining()
		if now != left {
			left, progress = now, time.Now()
		} else if waited := time.Since(progress); waited > 10*time.Second {
			progress = time.Now()
			r.Log.Warn("global table loading is stalled, possibly by an open transaction in a source topic; if that lasts, "+
				"look for one with streamrun txn list --topic TOPIC", "topics", r.laggingTopics(), "records_left", left)
		}
	}
	for _, t := range r.Tables {
		if err := t.Flush(time.Now().UnixMilli()); err != nil {
			return err
		}
		r.Count(t)
		r.Log.Info("global table loaded", "table", t.Node.Name, "rows", t.Rows(), "offsets_read", behind[t],
			"took", time.Since(began).Round(time.Millisecond))
	}
	return nil
}

func (r *Reader) lost(topic string) {
	if r.OnTruncated != nil {
		r.OnTruncated(topic)
	}
}

// remaining returns the number of offsets that Load has yet to read.
func (r *Reader) remaining() (sum int64) {
	for _, t := range r.Tables {
		if lag := t.Lag(); lag > 0 {
			sum += lag
			r.OnWait(fmt.Sprintf("for global table %s: %d records are left to read", t.Node.Name, lag))
		}
	}
	return sum
}

func (r *Reader) laggingTopics() (topics []string) {
	for _, t := range r.Tables {
		if t.Lag() > 0 {
			topics = append(topics, t.Node.Topic)
		}
	}
	return topics
}

// Follow keeps the tables up to date until ctx ends.
func (r *Reader) Follow(ctx context.Context) error {
	every := cmp.Or(r.CheckInterval, defaultCheckInterval)
	looked := time.Now()
	for ctx.Err() == nil {
		if err := r.poll(ctx, every); err != nil && ctx.Err() == nil {
			return err
		}
		if time.Since(looked) >= every {
			if err := r.checkTopics(ctx); err != nil && ctx.Err() == nil {
				return err
			}
			looked = time.Now()
		}
	}
	return nil
}

// Close closes the Kafka client.
func (r *Reader) Close() {
	if r.client != nil {
		r.client.Close()
		r.client = nil
	}
}

// poll waits up to timeout for records and applies them.
func (r *Reader) poll(ctx context.Context, timeout time.Duration) error {
	pctx, cancel := context.WithTimeout(ctx, timeout)
	fetches := r.client.PollFetches(pctx)
	cancel()
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := r.fetchErrors(fetches); err != nil {
		return err
	}
	for _, t := range r.Tables {
		var err error
		fetches.EachTopic(func(topic kgo.FetchTopic) {
			if topic.Topic != t.Node.Topic {
				return
			}
			topic.EachPartition(func(p kgo.FetchPartition) {
				if err == nil {
					err = r.applyWithRetry(ctx, t, p)
				}
			})
		})
		if err == nil {
			err = t.Flush(time.Now().UnixMilli())
		}
		if err != nil {
			return err
		}
		r.Count(t)
	}
	return nil
}

// fetchErrors logs transient fetch errors and returns the first fatal one.
func (r *Reader) fetchErrors(fetches kgo.Fetches) (fatal error) {
	fetches.EachError(func(topic string, partition int32, err error) {
		switch class := client.ClassifyFetch(topic, partition, err); {
		case fatal != nil || class == client.FetchIgnored:
		case class == client.FetchOutOfRange:
			fatal = fmt.Errorf("global table of topic %s, partition %d: %w; restart the application to reload the table",
				topic, partition, errStartAdvanced)
		case class == client.FetchTruncated:
			fatal = fmt.Errorf("global table of topic %s, partition %d: %w; restart the application to reload the table: %w",
				topic, partition, errTruncated, err)
		case errors.Is(err, kgo.ErrMaxDecompress):
			fatal = fmt.Errorf("global table of topic %s, partition %d: %w", topic, partition, err)
		case class == client.FetchPermanent:
			fatal = fmt.Errorf("global table of topic %s, partition %d: cannot fetch records, so its rows would be outdated; "+
				"check the credentials and the Read ACL, and restart the application: %w", topic, partition, err)
		default:
			r.Log.Warn("global table fetch failed; retrying", "topic", topic, "partition", partition, "error", err)
		}
	})
	return fatal
}

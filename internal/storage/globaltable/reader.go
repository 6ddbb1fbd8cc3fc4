package globaltable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
)

// A Reader reads the topics of an instance's tables, with one client. Load, and then Follow, are called by one goroutine.
type Reader struct {
	Tables  []*Table
	Options []kgo.Opt // of the client
	Admin   *kadm.Client
	Log     *slog.Logger
	Waits   func(doing string) // told what Load waits for
	Count   func(t *Table)     // called after each look at what has come
	Lost    func(topic string) // told of topics that have lost what was read, unless it is nil
	Away    func(why error)    // told what serde Load and Follow wait for to work again, and nil when it does, unless it is nil
	Look    time.Duration      // how often Follow looks whether a topic is still the same and has more partitions; lookEvery unless set

	client *kgo.Client
}

const lookEvery = 30 * time.Second

// errCut says that the head of a topic was deleted while it was read.
var errCut = errors.New("records were deleted before they were read")

// errLost says that a topic lost records that had been read.
var errLost = errors.New("records that were read are gone from the topic")

// Load returns when every table holds what its topic held when it was called.
func (r *Reader) Load(ctx context.Context) error {
	for {
		err := r.load(ctx)
		if !errors.Is(err, errCut) && !errors.Is(err, errLost) {
			return err
		}
		r.Log.Warn("a global table is read anew", "because", err)
	}
}

func (r *Reader) load(ctx context.Context) error {
	r.Close()
	from, behind := map[string]map[int32]kgo.Offset{}, map[*Table]int64{}
	for _, t := range r.Tables {
		var topic Topic
		err := client.Persist(ctx, r.Log, func() (err error) {
			if topic, err = r.topic(ctx, t.Node.Topic); err == nil {
				topic.Parted, err = client.Parted(ctx, r.Admin, t.readTo())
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
		if len(topic.Parted) > 0 {
			level = slog.LevelError
			r.lost(t.Node.Topic)
		}
		if why != "" {
			r.Log.Log(ctx, level, "the rows of a global table are of no use any more: its topic is read anew", "table", t.Node.Name, "because", why)
		}
		behind[t] = t.Lag()
		from[t.Node.Topic] = map[int32]kgo.Offset{}
		for p, next := range t.Next() {
			from[t.Node.Topic][p] = kgo.NewOffset().At(next)
			if epoch, ok := t.extent.Epochs[p]; ok {
				from[t.Node.Topic][p] = kgo.NewOffset().At(next).WithEpoch(epoch)
			}
		}
	}
	var err error
	r.client, err = kgo.NewClient(append(append([]kgo.Opt{}, r.Options...), kgo.ConsumePartitions(from),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.ConsumeResetOffset(kgo.NoResetOffset()))...)
	if err != nil {
		return fmt.Errorf("cannot make a Kafka client: %w", err)
	}
	began, progress := time.Now(), time.Now()
	for left := r.left(); left > 0; {
		if err := r.poll(ctx, time.Second); err != nil {
			return err
		}
		now := r.left()
		if now != left {
			left, progress = now, time.Now()
		} else if waited := time.Since(progress); waited > 10*time.Second {
			progress = time.Now()
			r.Log.Warn("reading global tables waits, perhaps for a transaction to end that is open in a topic", "records_left", left)
		}
	}
	for _, t := range r.Tables {
		if err := t.Flush(time.Now().UnixMilli()); err != nil {
			return err
		}
		r.Count(t)
		r.Log.Info("global table is complete", "table", t.Node.Name, "rows", t.Rows(), "offsets_read", behind[t],
			"took", time.Since(began).Round(time.Millisecond))
	}
	return nil
}

func (r *Reader) lost(topic string) {
	if r.Lost != nil {
		r.Lost(topic)
	}
}

// left is how much Load has still to read.
func (r *Reader) left() (sum int64) {
	for _, t := range r.Tables {
		if lag := t.Lag(); lag > 0 {
			sum += lag
			r.Waits(fmt.Sprintf("for global table %s: %d records are left to read", t.Node.Name, lag))
		}
	}
	return sum
}

// Follow keeps the tables up to date until ctx ends.
func (r *Reader) Follow(ctx context.Context) error {
	every := cmp.Or(r.Look, lookEvery)
	looked := time.Now()
	for ctx.Err() == nil {
		if err := r.poll(ctx, every); err != nil && ctx.Err() == nil {
			return err
		}
		if time.Since(looked) >= every {
			if err := r.look(ctx); err != nil && ctx.Err() == nil {
				return err
			}
			looked = time.Now()
		}
	}
	return nil
}

// Close gives the client back.
func (r *Reader) Close() {
	if r.client != nil {
		r.client.Close()
		r.client = nil
	}
}

// poll takes what comes within a while.
func (r *Reader) poll(ctx context.Context, patience time.Duration) error {
	pctx, cancel := context.WithTimeout(ctx, patience)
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
					err = r.take(ctx, t, p)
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

// fetchErrors tells errors that pass from those that do not.
func (r *Reader) fetchErrors(fetches kgo.Fetches) (fatal error) {
	fetches.EachError(func(topic string, partition int32, err error) {
		var lost *kgo.ErrDataLoss
		switch {
		case fatal != nil || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled):
		case errors.Is(err, kerr.OffsetOutOfRange):
			fatal = fmt.Errorf("global table of topic %s, partition %d: %w; when the app starts again, the topic is read anew",
				topic, partition, errCut)
		case errors.As(err, &lost):
			fatal = fmt.Errorf("global table of topic %s, partition %d: %w; when the app starts again, the topic is read anew: %w",
				topic, partition, errLost, err)
		case errors.Is(err, kgo.ErrMaxDecompress): // nothing more is fetched of the partition
			fatal = fmt.Errorf("global table of topic %s, partition %d: let the client take more with kgo.MaxDecompressBatchBytes in "+
				"Config.Client: %w", topic, partition, err)
		default:
			r.Log.Warn("cannot fetch for a global table for now", "topic", topic, "partition", partition, "error", err)
		}
	})
	return fatal
}

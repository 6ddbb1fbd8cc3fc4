package outbox

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/fetchwakeup"
)

// progressLog is the compacted topic to which each relay transaction writes its batch number. Unlike a committed
// offset, which expires a week after its group empties, the last number is kept forever.
type progressLog struct {
	topic   string
	id      string // record key; distinguishes relays of different databases
	options []kgo.Opt
}

const brokerTimeout = time.Minute

// create creates the topic if it does not exist.
func (n *progressLog) create(ctx context.Context, admin *kadm.Client, replication int16) error {
	policy, segment := "compact", strconv.Itoa(1<<20)
	configs := map[string]*string{"cleanup.policy": &policy, "segment.bytes": &segment}
	_, err := admin.CreateTopic(ctx, 1, replication, configs, n.topic)
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("create topic %s: %w", n.topic, err)
	}
	return nil
}

func (n *progressLog) record(number int64) *kgo.Record {
	return &kgo.Record{Topic: n.topic, Key: []byte(n.id), Value: strconv.AppendInt(nil, number, 10)}
}

// last returns the number of the last batch that was published, 0 before the first. No transaction may be open.
func (n *progressLog) last(ctx context.Context, admin *kadm.Client) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	starts, err := admin.ListStartOffsets(ctx, n.topic)
	if err == nil {
		err = starts.Error()
	}
	if err != nil {
		return 0, fmt.Errorf("topic %s: %w", n.topic, err)
	}
	ends, err := admin.ListEndOffsets(ctx, n.topic)
	if err == nil {
		err = ends.Error()
	}
	if err != nil {
		return 0, fmt.Errorf("topic %s: %w", n.topic, err)
	}
	start, _ := starts.Lookup(n.topic, 0)
	end, _ := ends.Lookup(n.topic, 0)
	// The last one is close to the end, unless many transactions were aborted.
	for back := int64(100); ; back *= 100 {
		from := max(start.Offset, end.Offset-back)
		number, err := n.read(ctx, from, end.Offset)
		if number > 0 || err != nil || from == start.Offset {
			return number, err
		}
	}
}

// read returns the last number between two offsets, 0 if there is none.
func (n *progressLog) read(ctx context.Context, from, end int64) (number int64, err error) {
	if from == end {
		return 0, nil
	}
	client, err := kgo.NewClient(append(n.options[:len(n.options):len(n.options)], kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), fetchwakeup.Opt(),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{n.topic: {0: kgo.NewOffset().At(from)}}))...)
	if err != nil {
		return 0, err
	}
	defer client.Close()
	for from < end {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return 0, fmt.Errorf("read topic %s: %w", n.topic, err)
		}
		for _, r := range fetches.Records() {
			from = r.Offset + 1
			if r.Attrs.IsControl() || string(r.Key) != n.id {
				continue
			}
			if number, err = strconv.ParseInt(string(r.Value), 10, 64); err != nil {
				return 0, fmt.Errorf("cannot read the outbox relay's progress from topic %s: the record value is not an integer: %w", n.topic, err)
			}
		}
	}
	return number, nil
}

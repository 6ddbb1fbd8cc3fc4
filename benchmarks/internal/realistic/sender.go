package realistic

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/test/kit/wait"
)

// A sender writes encoded batches to the input topics of one run.
type sender struct {
	leaders kadm.TopicDetails // set by findLeaders
	id      string
	topics  []string
	client  *kgo.Client
	gate    *kgo.Client  // transactional; see hold
	sent    atomic.Int64 // records

	longestDelay time.Duration // from the scheduled time of a request to its response, in the last call of pace
}

func newSender(addrs []string, id string, topics []string, opts ...kgo.Opt) (s *sender, err error) {
	s = &sender{id: id, topics: topics}
	opts = append(slices.Clip(opts), kgo.SeedBrokers(addrs...), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.Produce), 11) // later versions need topic IDs
	// Requests are sent one after the other, so waiting for replication would delay the schedule.
	raw := []kgo.Opt{kgo.MaxVersions(versions), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()}
	if s.client, err = kgo.NewClient(append(raw, opts...)...); err != nil {
		return nil, err
	}
	if s.gate, err = kgo.NewClient(append(opts, kgo.TransactionalID(id+"-gate"), kgo.TransactionTimeout(10*time.Minute))...); err != nil {
		s.client.Close()
		return nil, err
	}
	return s, nil
}

func (s *sender) close() {
	s.client.Close()
	s.gate.Close()
}

// everyPartition returns a record with the given key for each partition of the topics.
func (s *sender) everyPartition(key string, topics ...string) (records []*kgo.Record) {
	for _, topic := range topics {
		for partition := range int32(partitions) {
			// The current time would become the maximum timestamp of an input whose event time is in the past.
			records = append(records, &kgo.Record{Topic: s.id + "." + topic, Partition: partition, Key: []byte(key), Timestamp: time.Unix(1, 0)})
		}
	}
	return records
}

// hold writes a backlog behind an open transaction, which hides it from read_committed consumers until release.
func (s *sender) hold(ctx context.Context, p *phase) error {
	if err := s.gate.BeginTransaction(); err != nil {
		return err
	}
	if err := s.gate.ProduceSync(ctx, s.everyPartition("gate", s.topics...)...).FirstErr(); err != nil {
		return err
	}
	if err := s.findLeaders(ctx); err != nil {
		return err
	}
	for _, batches := range p.requests {
		if err := s.send(ctx, batches); err != nil {
			return err
		}
	}
	return nil
}

func (s *sender) topicNames() (names []string) {
	for _, topic := range s.topics {
		names = append(names, s.id+"."+topic)
	}
	return names
}

func (s *sender) findLeaders(ctx context.Context) error {
	return wait.For(ctx, stallTimeout, func() (err error) { // the broker that responds may not know new topics yet
		if s.leaders, err = kadm.NewClient(s.client).ListTopics(ctx, s.topicNames()...); err != nil {
			return err
		}
		return s.leaders.Error()
	})
}

// release makes the whole backlog visible at once.
func (s *sender) release(ctx context.Context) error { return s.gate.EndTransaction(ctx, kgo.TryAbort) }

// pace sends a steady phase on schedule.
func (s *sender) pace(ctx context.Context, p *phase, start time.Time) error {
	s.longestDelay = 0
	for i, batches := range p.requests {
		due := start.Add(time.Duration(i) * sendEvery)
		if err := sleepUntil(ctx, due); err != nil {
			return err
		}
		if err := s.send(ctx, batches); err != nil {
			return err
		}
		s.longestDelay = max(s.longestDelay, time.Since(due))
	}
	return nil
}

// send writes batches with one request per leader. A change of leadership fails the run, whose figures it would distort.
func (s *sender) send(ctx context.Context, batches []batch) error {
	byLeader := map[int32][]batch{}
	for _, b := range batches {
		leader := s.leaders[s.id+"."+b.topic].Partitions[b.partition].Leader
		byLeader[leader] = append(byLeader[leader], b)
	}
	var requests errgroup.Group
	for leader, batches := range byLeader {
		requests.Go(func() error { return s.sendTo(ctx, leader, batches) })
	}
	return requests.Wait()
}

func (s *sender) sendTo(ctx context.Context, leader int32, batches []batch) error {
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = 1, 30_000
	for _, b := range batches {
		name := s.id + "." + b.topic
		i := slices.IndexFunc(req.Topics, func(t kmsg.ProduceRequestTopic) bool { return t.Topic == name })
		if i < 0 {
			i, req.Topics = len(req.Topics), append(req.Topics, kmsg.ProduceRequestTopic{Topic: name})
		}
		topic := &req.Topics[i]
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: b.partition, Records: b.encoded})
		s.sent.Add(int64(b.records))
	}
	resp, err := req.RequestWith(ctx, s.client.Broker(int(leader)))
	if err != nil {
		return fmt.Errorf("cannot write the input: %w", err)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return fmt.Errorf("cannot write to %s, partition %d: %w", t.Topic, p.Partition, err)
			}
		}
	}
	return nil
}

func sleepUntil(ctx context.Context, t time.Time) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(time.Until(t)):
		return nil
	}
}

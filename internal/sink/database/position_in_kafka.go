package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/sys/coalesce"
)

// PositionInKafka is the position in the claim of an at-least-once target, which cannot store one.
const PositionInKafka int64 = math.MinInt64

// recommitInterval is how often an idle follower commits its position again. That keeps the offset from expiring, and repairs it
// after a late commit of a previous owner.
const recommitInterval = time.Minute

// A kafkaPosition keeps the position of an at-least-once target as an offset of the consumer group that is named like the log topic.
// The group has no members, so its commits are not fenced. They need not be: every writer commits only what the target has accepted,
// so a zombie can move the position back, which repeats records, but never past a record that was not delivered.
type kafkaPosition struct {
	admin     *kadm.Client
	commits   *positionCommits
	topic     string
	id        string // topic ID, stored as the offset's metadata; an offset of another incarnation of the topic is ignored
	partition int32

	next      int64     // offset after the last record that the target has accepted, even if the commit failed
	committed time.Time // time of the last commit
}

// fetch returns the committed offset of the next record to deliver, or -1 if there is none. It requests only its own partition, which kadm
// cannot do.
func (p *kafkaPosition) fetch(ctx context.Context, cl *kgo.Client, topicID kadm.TopicID) (int64, error) {
	group := kmsg.NewOffsetFetchRequestGroup()
	group.Group = p.topic
	group.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: p.topic, TopicID: topicID, Partitions: []int32{p.partition}}}
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Groups = append(req.Groups, group)
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return p.nextIn(nil, err)
	}
	offsets := kadm.OffsetResponses{}
	for _, g := range resp.Groups {
		err = kerr.ErrorForCode(g.ErrorCode)
		for _, t := range g.Topics {
			for _, got := range t.Partitions {
				o := kadm.Offset{Topic: p.topic, Partition: got.Partition, At: got.Offset}
				if got.Metadata != nil {
					o.Metadata = *got.Metadata
				}
				offsets.Add(kadm.OffsetResponse{Offset: o, Err: kerr.ErrorForCode(got.ErrorCode)})
			}
		}
	}
	return p.nextIn(offsets, err)
}

// nextIn returns the result of fetch for the outcome of an OffsetFetch request.
func (p *kafkaPosition) nextIn(offsets kadm.OffsetResponses, err error) (int64, error) {
	stored, ok := offsets.Lookup(p.topic, p.partition)
	if err == nil {
		err = stored.Err
	}
	switch {
	case errors.Is(err, kerr.GroupIDNotFound):
		return -1, nil
	case err != nil:
		return -1, p.wrapError("fetch", err)
	case !ok || stored.Metadata != p.id:
		return -1, nil
	}
	return stored.At, nil
}

// positionCommits merges concurrent commits, because each can read the metadata of the whole topic.
type positionCommits = coalesce.Group[kadm.Offset, struct{}]

// commitAll commits each offset to the consumer group of its topic.
func (p *kafkaPosition) commitAll(ctx context.Context, all []kadm.Offset, deliver func(kadm.Offset, struct{}, error)) error {
	byTopic := map[string]kadm.OffsetsList{}
	for _, o := range all {
		byTopic[o.Topic] = append(byTopic[o.Topic], o)
	}
	var requests sync.WaitGroup
	for topic, list := range byTopic {
		requests.Go(func() {
			latest := map[int32]kadm.Offset{} // a stopped follower and its successor can both be in the list
			for _, o := range list {
				latest[o.Partition] = o
			}
			committed, err := p.admin.CommitOffsets(ctx, topic, kadm.Offsets{topic: latest})
			for _, o := range list {
				deliver(o, struct{}{}, cmp.Or(err, committed[topic][o.Partition].Err))
			}
		})
	}
	requests.Wait()
	return nil
}

// commit stores p.next.
func (p *kafkaPosition) commit(ctx context.Context) error {
	offset := kadm.Offset{Topic: p.topic, Partition: p.partition, At: p.next, LeaderEpoch: -1, Metadata: p.id}
	if _, err := p.commits.Do(ctx, p.commitAll, offset); err != nil {
		return p.wrapError("commit", err)
	}
	p.committed = time.Now()
	return nil
}

// recommit commits the position again if recommitInterval has passed. p may be nil.
func (p *kafkaPosition) recommit(ctx context.Context) error {
	if p == nil || time.Since(p.committed) < recommitInterval {
		return nil
	}
	return guarded(ctx, p.commit)
}

func (p *kafkaPosition) wrapError(verb string, err error) error {
	err = fmt.Errorf("cannot %s the position of an at-least-once sink in consumer group %s: %w", verb, p.topic, err)
	if errors.Is(err, kerr.GroupAuthorizationFailed) {
		err = fmt.Errorf("%w; grant the ACL with kafka-acls.sh --add --operation Read --group %s", err, p.topic)
	}
	return &brokersError{err}
}

// keepPositionInKafka gives the claim of an at-least-once target its position, and makes each write commit the new one.
func (f *follower) keepPositionInKafka(ctx context.Context, claim *flow.Claim, id string) error {
	if f.position == nil || f.position.id != id {
		f.position = &kafkaPosition{admin: f.manager.cfg.Admin, commits: &f.manager.commits, topic: f.topic, id: id, partition: f.partition}
	}
	p := f.position
	stored, err := p.fetch(ctx, f.manager.cfg.Ends.Client, f.manager.cfg.Catalog.ID(f.topic))
	if err != nil {
		return err
	}
	start, _, err := f.logRange(ctx, stored)
	if err != nil {
		return err
	}
	if stored >= 0 && max(stored, p.next) < start {
		f.manager.cfg.Log.Warn("the position of an at-least-once sink is below the log start offset; resuming at the log start offset. "+
			"Weir deletes records from the sink's changelog only after it has delivered them, so none is lost unless something else "+
			"deleted records from the topic",
			"into", f.node.Name, "topic", f.topic, "partition", f.partition, "position", stored, "log_start_offset", start)
	}
	p.next = max(p.next, stored, start)
	if err := p.commit(ctx); err != nil { // a missing ACL must show before anything is sent
		return err
	}
	send := claim.Apply
	claim.Position = p.next - 1
	claim.Apply = func(ctx context.Context, records []*kgo.Record, position int64) error {
		if err := send(ctx, records, position); err != nil {
			return err
		}
		p.next = position + 1
		return p.commit(ctx)
	}
	return nil
}

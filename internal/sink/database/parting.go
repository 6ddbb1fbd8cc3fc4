package database

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/kafka/client"
)

// leaders are those of a partition that wrote what was read of it: the offset of each one's first record, and its epoch.
type leaders struct {
	first []kadm.Offset
	next  int64 // offset behind what was read
}

// mostLeaders bounds what is remembered of them.
const mostLeaders = 100

func (l *leaders) read(records []*kgo.Record) {
	for _, r := range records {
		if n := len(l.first); n == 0 || l.first[n-1].LeaderEpoch != r.LeaderEpoch {
			l.first = append(l.first[max(0, n-mostLeaders+1):], kadm.Offset{At: r.Offset, LeaderEpoch: r.LeaderEpoch})
		}
		l.next = r.Offset + 1
	}
}

// of returns the epoch in which a record was written, -1 if that was not read.
func (l *leaders) of(offset int64) int32 {
	for _, first := range slices.Backward(l.first) {
		if first.At <= offset && offset < l.next {
			return first.LeaderEpoch
		}
	}
	return -1
}

// rejoin sets a database back to where its log parts from what was read of it: in an unclean election that lost its tail, and other
// records take the same offsets. What the database has of the lost ones stays.
func (f *follower) rejoin(ctx context.Context, claim *flow.Claim) error {
	next := claim.Position + 1
	read := kadm.Offsets{}
	read.AddOffset(f.topic, f.partition, next, f.leaders.of(claim.Position))
	parted, err := client.Parted(ctx, f.keeper.cfg.Admin, read)
	if err != nil {
		return &brokersError{err}
	}
	from, ok := parted.Lookup(f.topic, f.partition)
	if !ok {
		return nil
	}
	if err := f.same(ctx); err != nil {
		return err
	}
	if from.At < 0 {
		f.keeper.cfg.Log.Error("a log has lost records that its database holds, and the brokers cannot say from where on: going on behind them",
			"into", f.node.Name, "topic", f.topic, "partition", f.partition, "held", next)
		return nil
	}
	err = guarded(ctx, func(ctx context.Context) error { return claim.Apply(ctx, nil, from.At-1) })
	if err != nil {
		return f.explain("cannot go back to where its log lost records", err)
	}
	f.keeper.cfg.Metrics.LostTails.WithLabelValues(f.topic).Inc()
	f.keeper.cfg.Log.Error("a log has lost records that its database holds: going on where they began, with what has taken their place; "+
		"their rows stay", "into", f.node.Name, "topic", f.topic, "partition", f.partition, "held", next, "going_on_at", from.At)
	claim.Position, f.leaders = from.At-1, leaders{}
	return nil
}

// same returns an error if the topic was deleted and made again, which ends the app before long: its offsets mean other records.
func (f *follower) same(ctx context.Context) error {
	topics, err := f.keeper.cfg.Admin.ListTopics(ctx, f.topic)
	if err == nil {
		err = topics.Error()
	}
	if err == nil && topics[f.topic].ID != f.keeper.cfg.Catalog.ID(f.topic) {
		err = fmt.Errorf("topic %s was deleted and made again", f.topic)
	}
	if err != nil {
		return &brokersError{err}
	}
	return nil
}

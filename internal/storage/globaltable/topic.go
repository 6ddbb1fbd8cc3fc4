package globaltable

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// topic asks the brokers what there is of a topic.
func (r *Reader) topic(ctx context.Context, name string) (Topic, error) {
	detail, err := r.detail(ctx, name)
	if err != nil {
		return Topic{}, err
	}
	t := Topic{ID: detail.ID.String(), Keeps: r.keeps(ctx, name)}
	starts, serr := r.Admin.ListStartOffsets(ctx, name)
	ends, eerr := r.Admin.ListEndOffsets(ctx, name)
	if err := cmp.Or(serr, eerr, starts.Error(), ends.Error()); err != nil {
		return Topic{}, fmt.Errorf("topic %s: cannot read its bounds: %w", name, err)
	}
	for p := range int32(len(detail.Partitions)) {
		start, ok1 := starts.Lookup(name, p)
		end, ok2 := ends.Lookup(name, p)
		if !ok1 || !ok2 {
			return Topic{}, fmt.Errorf("topic %s, partition %d: cannot read its bounds: %w", name, p, kerr.UnknownTopicOrPartition)
		}
		t.Starts, t.Ends = append(t.Starts, start.Offset), append(t.Ends, end.Offset)
	}
	return t, nil
}

func (r *Reader) detail(ctx context.Context, name string) (kadm.TopicDetail, error) {
	details, err := r.Admin.ListTopics(ctx, name)
	if err == nil {
		err = details[name].Err
	}
	switch {
	case err == kerr.UnknownTopicOrPartition:
		err = flow.NoTopic(name)
	case err != nil:
		err = fmt.Errorf("cannot list topic %s: %w", name, err)
	}
	return details[name], err
}

// keepsUnlessSaid is how long brokers keep tombstones where nobody has said it.
const keepsUnlessSaid = 24 * time.Hour

// keeps is how long tombstones are there at least. It warns of topics that lose more than those.
func (r *Reader) keeps(ctx context.Context, name string) time.Duration {
	configs, err := r.Admin.DescribeTopicConfigs(ctx, name)
	if err != nil {
		return keepsUnlessSaid // the right to ask may be lacking
	}
	found, err := configs.On(name, nil)
	if err != nil {
		r.Log.Warn("the brokers do not let the app read the configuration of a global table's topic: rows are taken for out of date that are "+
			"older than half a day", "topic", name, "right", "DESCRIBE_CONFIGS", "error", err)
		return keepsUnlessSaid
	}
	said := map[string]string{}
	for _, kv := range found.Configs {
		said[kv.Key] = kv.MaybeValue()
	}
	if policy, kept := said["cleanup.policy"], said["retention.ms"]; strings.Contains(policy, "delete") && kept != "-1" {
		r.Log.Warn("a global table is made of a topic that forgets: an instance that starts later lacks the rows whose records were deleted; "+
			"set cleanup.policy=compact", "topic", name, "cleanup_policy", policy, "retention_ms", kept)
	}
	if ms, err := strconv.ParseInt(said["delete.retention.ms"], 10, 64); err == nil {
		return time.Duration(ms) * time.Millisecond
	}
	return keepsUnlessSaid
}

// look finds out whether the topics are still those that were read, and reads partitions that were added.
func (r *Reader) look(ctx context.Context) error {
	for _, t := range r.Tables {
		name := t.Node.Topic
		detail, err := r.detail(ctx, name)
		if err != nil {
			r.Log.Warn("cannot ask for the topic of a global table for now", "topic", name, "error", err)
			continue
		}
		if !strings.HasPrefix(t.extent.From, detail.ID.String()+" ") {
			return fmt.Errorf("topic %s of a global table was deleted and made again: start the app again, and it is read anew", name)
		}
		added := map[int32]kgo.Offset{}
		for p := range int32(len(detail.Partitions)) {
			if _, ok := t.extent.Next[p]; !ok {
				t.extent.Next[p] = 0
				added[p] = kgo.NewOffset().AtStart()
			}
		}
		if len(added) > 0 {
			r.Log.Info("the topic of a global table has more partitions", "topic", name, "partitions", len(detail.Partitions))
			r.client.AddConsumePartitions(map[string]map[int32]kgo.Offset{name: added})
		}
	}
	return nil
}

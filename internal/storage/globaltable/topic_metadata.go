package globaltable

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/kafka/client"
)

// topic fetches the ID, offset ranges and tombstone retention of a topic.
func (r *Reader) topic(ctx context.Context, name string) (Topic, error) {
	detail, err := r.detail(ctx, name)
	if err != nil {
		return Topic{}, err
	}
	t := Topic{ID: detail.ID.String(), DeleteRetention: r.deleteRetention(ctx, name)}
	starts, serr := r.Admin.ListStartOffsets(ctx, name)
	ends, eerr := r.Ends.ListEndOffsets(ctx, name)
	if err := cmp.Or(serr, eerr, starts.Error(), ends.Error()); err != nil {
		return Topic{}, fmt.Errorf("topic %s: cannot list start and end offsets: %w", name, err)
	}
	for p := range int32(len(detail.Partitions)) {
		start, ok1 := starts.Lookup(name, p)
		end, ok2 := ends.Lookup(name, p)
		if !ok1 || !ok2 {
			return Topic{}, fmt.Errorf("topic %s, partition %d: cannot list start and end offsets: %w", name, p, kerr.UnknownTopicOrPartition)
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
		err = fmt.Errorf("cannot fetch the metadata of global table topic %s: %w", name, err)
	}
	return details[name], err
}

// deleteRetention returns a topic's tombstone retention. It logs a warning if the topic also deletes live records by
// age.
func (r *Reader) deleteRetention(ctx context.Context, name string) time.Duration {
	configs, err := r.Admin.DescribeTopicConfigs(ctx, name)
	found, _ := configs.On(name, nil)
	if err = cmp.Or(err, client.WithMessage(found.Err, found.ErrMessage)); err != nil {
		if !client.IsUnsupported(err) && ctx.Err() == nil { // otherwise reported at startup
			r.Log.Warn("cannot read the configuration of a global table's topic, so a local copy of the table that is older than "+
				"12 hours may be loaded again from the topic; check the DescribeConfigs ACL on the topic", "topic", name, "error", err)
		}
		return client.ParseDeleteRetention("")
	}
	values := map[string]string{}
	for _, kv := range found.Configs {
		values[kv.Key] = kv.MaybeValue()
	}
	if policy, kept := values["cleanup.policy"], values["retention.ms"]; strings.Contains(policy, "delete") && kept != "-1" {
		r.Log.Warn("global table topic deletes records by age, so instances that start later will miss rows; set cleanup.policy=compact",
			"topic", name, "cleanup_policy", policy, "retention_ms", kept)
	}
	return client.ParseDeleteRetention(values["delete.retention.ms"])
}

// checkTopics starts consuming new partitions, and returns an error if a topic was recreated.
func (r *Reader) checkTopics(ctx context.Context) error {
	for _, t := range r.Tables {
		name := t.Node.Topic
		detail, err := r.detail(ctx, name)
		if err != nil {
			r.Log.Warn("cannot fetch metadata for a global table's topic; retrying", "topic", name, "error", err)
			continue
		}
		if !strings.HasPrefix(t.extent.From, detail.ID.String()+" ") {
			return fmt.Errorf("topic %s of a global table was deleted and recreated; restart the application to reload the table", name)
		}
		added := map[int32]kgo.Offset{}
		for p := range int32(len(detail.Partitions)) {
			if _, ok := t.extent.Next[p]; !ok {
				t.extent.Next[p] = 0
				added[p] = kgo.NewOffset().AtStart()
			}
		}
		if len(added) > 0 {
			r.Log.Info("global table topic has new partitions", "topic", name, "partitions", len(detail.Partitions))
			r.client.AddConsumePartitions(map[string]map[int32]kgo.Offset{name: added})
		}
	}
	return nil
}

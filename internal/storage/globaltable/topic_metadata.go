package globaltable

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/sys/errclass"
)

// topic fetches the ID, offset ranges and tombstone retention of a topic.
func (r *Reader) topic(ctx context.Context, name string) (Topic, error) {
	detail, err := r.detail(ctx, name)
	if err != nil {
		return Topic{}, err
	}
	configs := r.configs(ctx, name)
	t := Topic{ID: detail.ID.String(), DeleteRetention: client.ParseDeleteRetention(configs["delete.retention.ms"])}
	if t.LosesRows = losesRows(configs); t.LosesRows {
		r.Log.Warn("global table topic deletes old records, and once it has, an instance that must load the table cannot start; "+
			"set cleanup.policy=compact, or compact,delete if rows may expire", "topic", name)
	}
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

// configs returns the configs of a topic, or nil if they cannot be read.
func (r *Reader) configs(ctx context.Context, name string) map[string]string {
	configs, err := r.Admin.DescribeTopicConfigs(ctx, name)
	found, _ := configs.On(name, nil)
	if err = cmp.Or(err, client.WithMessage(found.Err, found.ErrMessage)); err != nil {
		if !client.IsUnsupported(err) && ctx.Err() == nil { // otherwise reported at startup
			r.Log.Warn("cannot read the configuration of a global table's topic, so a local copy of the table that is older than "+
				"12 hours may be loaded again from the topic; check the DescribeConfigs ACL on the topic", "topic", name, "error", err)
		}
		return nil
	}
	values := map[string]string{}
	for _, kv := range found.Configs {
		values[kv.Key] = kv.MaybeValue()
	}
	return values
}

// losesRows reports whether retention deletes the rows of a topic without its owner's choice. The policy compact,delete is such a choice:
// it says that the topic holds rows, and that they expire.
func losesRows(configs map[string]string) bool {
	isLimited := func(key string) bool { return configs[key] != "" && !strings.HasPrefix(configs[key], "-") }
	return configs["cleanup.policy"] == "delete" && (isLimited("retention.ms") || isLimited("retention.bytes"))
}

// checkComplete returns an error if a table that is loaded from the start of the topic would lack rows.
func (t Topic) checkComplete(name string) error {
	partition := slices.IndexFunc(t.Starts, func(start int64) bool { return start > 0 })
	if !t.LosesRows || partition < 0 {
		return nil
	}
	alter := "kafka-configs.sh --bootstrap-server $BROKERS --alter --topic " + name + " --add-config "
	return errclass.Refused(remedy.NewProblem(fmt.Sprintf("cannot load the global table of topic %s: the topic deletes old records, and "+
		"partition %d starts at offset %d, so the table would lack rows", name, partition, t.Starts[partition]),
		"to keep all rows, write the missing ones again, and run: "+alter+"cleanup.policy=compact",
		"if rows are meant to expire, or are all written again within the retention, run: "+alter+"'cleanup.policy=[compact,delete]'"))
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

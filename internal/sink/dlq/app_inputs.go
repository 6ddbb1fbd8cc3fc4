package dlq

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// appInputs is what the brokers know of the topics that an application reads.
type appInputs struct {
	inventory  *inventory.Inventory // nil if there is none, or it may not be read
	subscribed []string             // by the members of its group
	app        string
}

func readInputs(ctx context.Context, cl *kgo.Client, app string) (*appInputs, error) {
	inv, _, _, err := (&inventory.Log{Topic: inventory.TopicOf(app), Options: cl.Opts()}).Read(ctx)
	if err != nil && !isDenied(err) && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil, err
	}
	in := &appInputs{inventory: inv, app: app}
	groups, _ := kadm.NewClient(cl).DescribeGroups(ctx, app) // a group that cannot be described gives no evidence
	for _, m := range groups[app].Members {
		if join, ok := m.Join.AsConsumer(); ok {
			in.subscribed = append(in.subscribed, join.Topics...)
		}
	}
	return in, nil
}

func (in *appInputs) hasInventory() bool { return in.inventory != nil }

// lacks reports whether there is evidence that the application does not read a topic.
func (in *appInputs) lacks(topic string) bool {
	inv := in.inventory
	switch {
	case flow.IsDatabaseLog(in.app, topic): // it is read outside of the group
		return inv != nil && inv.Topics[topic].Unused != nil
	case len(in.subscribed) > 0:
		return !slices.Contains(in.subscribed, topic)
	case inv == nil || inv.Outline == nil:
		return false
	}
	return !inv.Outline.Reads(topic) && !slices.Contains(inv.Matched, topic)
}

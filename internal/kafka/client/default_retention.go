package client

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A DefaultRetention is the retention that a topic has only because the brokers apply it to all topics.
type DefaultRetention struct {
	Topic  string
	Policy string   // its cleanup.policy
	Limits []string // the names of the configs; none if the topic keeps its records, or its owner has chosen otherwise
}

// FindDefaultRetention returns the limits by which a topic deletes records. It finds none if the brokers do not describe the topic.
func FindDefaultRetention(ctx context.Context, admin *kadm.Client, topic string) (DefaultRetention, error) {
	r := DefaultRetention{Topic: topic}
	described, err := admin.DescribeTopicConfigs(ctx, topic)
	if err == nil && len(described) == 1 {
		err = described[0].Err
	}
	if Permanent(err) || IsUnsupported(err) || err == nil && len(described) != 1 {
		return r, nil
	} else if err != nil {
		return r, fmt.Errorf("cannot read the configuration of topic %s: %w", topic, err)
	}
	for _, c := range described[0].Configs {
		switch value := c.MaybeValue(); c.Key {
		case "cleanup.policy":
			if r.Policy = value; value == "compact" {
				return DefaultRetention{Topic: topic, Policy: value}, nil
			}
		case "retention.ms", "retention.bytes":
			if c.Source != kmsg.ConfigSourceDynamicTopicConfig && value != "" && !strings.HasPrefix(value, "-") {
				r.Limits = append(r.Limits, c.Key)
			}
		}
	}
	slices.Sort(r.Limits)
	return r, nil
}

// Remove makes the limits unlimited. alter is AlterTopicConfigs of a kadm.Client, or its dry run. isDenied reports an error that only an
// administrator can resolve.
func (r DefaultRetention) Remove(
	ctx context.Context, alter func(context.Context, []kadm.AlterConfig, ...string) (kadm.AlterConfigsResponses, error),
) (isDenied bool, _ error) {
	if len(r.Limits) == 0 {
		return false, nil
	}
	var changes []kadm.AlterConfig
	for _, key := range r.Limits {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: new("-1")})
	}
	responses, err := alter(ctx, changes, r.Topic)
	for _, resp := range responses {
		err = WithMessage(resp.Err, resp.ErrMessage)
	}
	if err == nil {
		return false, nil
	}
	return Permanent(err) || IsUnsupported(err) || IsConfigRejected(err), fmt.Errorf("the brokers' default for %s would delete "+
		"records of topic %s that are still needed, and Weir cannot change it: %w", strings.Join(r.Limits, " and "), r.Topic, err)
}

// Remedy says how an administrator does what Remove does.
func (r DefaultRetention) Remedy() string {
	return fmt.Sprintf("set the topic's own retention, which is unlimited with: kafka-configs.sh --bootstrap-server $BROKERS --alter "+
		"--topic %s --add-config %s=-1", r.Topic, strings.Join(r.Limits, "=-1,"))
}

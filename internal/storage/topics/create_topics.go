package topics

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/kafka/client"
)

// create creates internal topics, tolerating concurrent creation by other instances, and checks the result, because brokers may
// ignore or replace configs. The error covers all topics that the brokers reject, so that an administrator can create them at once.
func (k *Manager) create(ctx context.Context, missing ...topicSpec) error {
	var errs []error
	for _, w := range missing {
		switch err := k.createTopic(ctx, w); {
		case err == nil:
		case errors.Is(err, kerr.TopicAlreadyExists): // another instance may want other partition counts, which must not be mixed
			t, err := k.awaitCreated(ctx, w.name)
			if err != nil {
				return err
			}
			if t.Partitions != w.partitions {
				return k.check(ctx, w, t)
			}
		case client.Permanent(err):
			errs = append(errs, k.creationProblem(w, err).asError(err))
		default:
			return fmt.Errorf("cannot create internal topic %s: %w", w.name, err)
		}
	}
	if len(errs) > 0 {
		return errors.Join(errs...)
	}
	for _, w := range missing {
		t, err := k.awaitCreated(ctx, w.name)
		if err != nil {
			return err
		}
		errs = append(errs, k.check(ctx, w, t))
	}
	return errors.Join(errs...)
}

// createTopic creates a topic with all of its preferred configs, or else with those that the brokers accept.
func (k *Manager) createTopic(ctx context.Context, w topicSpec) error {
	required, defaultBytes, err := k.validateRequired(ctx, w)
	if errors.Is(err, kerr.TopicAlreadyExists) { // other errors recur below, unless only the dry run is at fault
		return err
	}
	preferences := w.preferences(required, defaultBytes)
	configs := withBest(required, preferences)
	_, err = k.requestTopic(ctx, w, configs, false)
	rejection := err
	if client.IsConfigRejected(err) {
		if configs, err = k.acceptedConfigs(ctx, w, required, preferences); err != nil {
			return err
		}
		_, err = k.requestTopic(ctx, w, configs, false)
	}
	if client.IsConfigRejected(err) && !maps.Equal(configs, required) { // the brokers do not apply their rules to dry runs
		configs = required
		_, err = k.requestTopic(ctx, w, configs, false)
	}
	if err != nil {
		return err
	}
	attrs := []any{"topic", w.name, "partitions", w.partitions, "cleanup_policy", configs[cleanupPolicy]}
	var omitted []string
	for _, p := range preferences {
		if _, ok := configs[p.key]; ok {
			continue
		}
		if omitted = append(omitted, p.key); p.key == maxMessageBytes && w.sourceBytes > defaultBytes {
			k.Log.Warn("cannot set max.message.bytes of an internal topic to match the source topics; records above the broker's "+
				"default limit will fail until an administrator raises it", "topic", w.name, "wanted", w.sourceBytes, "error", rejection)
		}
	}
	if len(omitted) > 0 {
		attrs = append(attrs, "omitted_configs", omitted, "because", rejection)
	}
	k.Log.Info("created internal topic", attrs...)
	return nil
}

// validateRequired makes a dry run with the required configs, and returns them along with the max.message.bytes that the topic
// would get. Unlike reading the broker's configuration, a dry run needs no cluster ACL. The results are usable even with an error.
func (k *Manager) validateRequired(ctx context.Context, w topicSpec) (required map[string]string, defaultBytes int64, err error) {
	required = w.required(w.policy())
	resp, err := k.requestTopic(ctx, w, required, true)
	if client.IsConfigRejected(err) && w.role == windowedLog { // compaction alone is correct, but prevents purging
		if compacted, cerr := k.requestTopic(ctx, w, w.required("compact"), true); cerr == nil {
			required, resp, err = w.required("compact"), compacted, nil
		}
	}
	limit := resp.Configs[maxMessageBytes]
	if n, perr := strconv.ParseInt(limit.MaybeValue(), 10, 32); perr == nil {
		return required, n, err
	}
	return required, client.DefaultMaxMessageBytes, err
}

// acceptedConfigs adds to the required configs each preference that passes a dry run.
func (k *Manager) acceptedConfigs(
	ctx context.Context, w topicSpec, required map[string]string, preferences []preference,
) (map[string]string, error) {
	configs := maps.Clone(required)
	for _, p := range preferences {
		for _, value := range p.values {
			configs[p.key] = value
			_, err := k.requestTopic(ctx, w, configs, true)
			if err == nil {
				break
			}
			if !client.IsConfigRejected(err) { // a transient error must not leave the topic permanently without the config
				return nil, err
			}
			delete(configs, p.key)
		}
	}
	return configs, nil
}

// requestTopic creates a topic, or makes a dry run. The error includes the broker's message.
func (k *Manager) requestTopic(ctx context.Context, w topicSpec, configs map[string]string, dry bool) (kadm.CreateTopicResponse, error) {
	values := make(map[string]*string, len(configs))
	for key, value := range configs {
		values[key] = &value
	}
	if !dry {
		resp, err := client.CreateDurableTopic(ctx, k.Admin, w.partitions, k.Replication, values, w.name)
		return resp, client.WithMessage(err, resp.ErrMessage)
	}
	all, err := k.Admin.ValidateCreateTopics(ctx, w.partitions, k.Replication, values, w.name)
	resp, ok := all[w.name]
	if err == nil && !ok {
		err = errors.New("the CreateTopics response omits the topic")
	}
	if err != nil {
		return resp, err
	}
	return resp, client.WithMessage(resp.Err, resp.ErrMessage)
}

// creationProblem describes a topic that the brokers refuse to create.
func (k *Manager) creationProblem(w topicSpec, err error) Problem {
	configs, replication, fix := w.required(w.policy()), k.Replication, "an administrator can create it with: "
	switch {
	case errors.Is(err, kerr.InvalidReplicationFactor):
		replication, fix = -1, remedy.Choice("change replication (Config.Replication)", "create it with: ")
	case client.IsConfigRejected(err) && len(w.overrides) > 0:
		fix = remedy.Choice("check "+overridesSetting, "have an administrator create it with: ")
	}
	if !client.IsConfigRejected(err) {
		configs = withBest(configs, w.preferences(configs, client.DefaultMaxMessageBytes))
	}
	return Problem{Topic: w.name, Kind: Creation, Text: fmt.Sprintf("cannot create internal topic %s: %v", w.name, err),
		Fix: fix + k.createCommand(w, replication, configs)}
}

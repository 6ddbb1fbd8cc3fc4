package topics

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/kafka/client"
)

// lateSpec returns the spec of the topic for late records. ok is false if the job needs none.
func (k *Manager) lateSpec() (w topicSpec, ok bool) {
	w = k.spec(k.Plan.LateTopic(), 1, lateLog)
	for _, s := range k.Plan.Subs {
		for node := range k.Plan.LateTopics(s) {
			w.sourceBytes = max(w.sourceBytes, k.sourceMaxBytes(k.Plan.Nodes[node]))
		}
	}
	return w, w.name != ""
}

// ensureLateTopic creates the topic for late records. A job that may not do so starts anyway, because it may never get a late record.
func (k *Manager) ensureLateTopic(ctx context.Context) error {
	w, ok := k.lateSpec()
	if !ok {
		return nil
	}
	t, err := k.find(ctx, w.name)
	if err == nil && t == nil {
		err = k.createTopic(ctx, w)
		if err == nil || errors.Is(err, kerr.TopicAlreadyExists) {
			_, err = k.awaitCreated(ctx, w.name)
		}
	}
	switch {
	case client.Permanent(err):
		p := k.lateTopicProblem(w, err)
		k.Log.Warn("cannot create the topic for late records", "topic", p.Topic, "problem", p.Text, "fix", p.Fix)
	case err != nil:
		return fmt.Errorf("cannot create internal topic %s: %w", w.name, err)
	}
	return nil
}

// inspectLateTopic makes a dry run of ensureLateTopic.
func (k *Manager) inspectLateTopic(ctx context.Context) []Problem {
	w, ok := k.lateSpec()
	if !ok {
		return nil
	}
	t, err := k.find(ctx, w.name)
	if err == nil && t == nil {
		_, _, err = k.validateRequired(ctx, w)
	}
	if !client.Permanent(err) || errors.Is(err, kerr.TopicAlreadyExists) {
		return nil
	}
	return []Problem{k.lateTopicProblem(w, err)}
}

func (k *Manager) lateTopicProblem(w topicSpec, err error) Problem {
	p := k.creationProblem(w, err)
	p.Warning, p.Text = true, p.Text+"; without it, the job stops at its first late record, unless its error policy is to skip"
	return p
}

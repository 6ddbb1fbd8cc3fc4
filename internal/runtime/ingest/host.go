package ingest

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/kafka/topicname"
)

// A Host gives a source with independent parts, such as the tables of a database, the means to hold back one part while the others
// continue. It is passed in the context, which also reaches a source that the user has wrapped. It is valid during that call only.
type Host interface {
	// UnusableTopics returns the cause for each of the topics that is not known to exist.
	UnusableTopics(ctx context.Context, topics []string) map[string]error
	// Report replaces the list of parts that are held back. The instance is not ready while it has any.
	Report(problems []error)
}

type hostKey struct{}

// WithHost returns a context for calls of a source.
func WithHost(ctx context.Context, h Host) context.Context {
	return context.WithValue(ctx, hostKey{}, h)
}

// HostOf returns the Host of a call. If the caller is not a [Loop], all topics exist and reports are discarded.
func HostOf(ctx context.Context) Host {
	if h, ok := ctx.Value(hostKey{}).(Host); ok {
		return h
	}
	return noHost{}
}

type noHost struct{}

func (noHost) UnusableTopics(context.Context, []string) map[string]error { return nil }
func (noHost) Report([]error)                                            {}

// sessionHost is the Host of a session of a Loop.
type sessionHost struct {
	loop  *Loop
	kafka *Cluster
}

func (h sessionHost) Report(problems []error) { h.loop.report(problems) }

// UnusableTopics does not fail if Kafka is unavailable, because an error of the source would make the loop reopen it.
func (h sessionHost) UnusableTopics(ctx context.Context, topics []string) map[string]error {
	ctx, cancel := context.WithTimeout(ctx, Grace)
	defer cancel()
	unusable := map[string]error{}
	var unknown []string
	for _, topic := range topics {
		switch {
		case h.kafka.destination(topic) != nil || unusable[topic] != nil:
		case topicname.IsValid(topic):
			unusable[topic], unknown = kerr.UnknownTopicOrPartition, append(unknown, topic)
		default:
			unusable[topic] = kerr.InvalidTopicException
		}
	}
	if len(unknown) > 0 {
		if err := h.kafka.lookUpDestinations(ctx, unknown, unusable); err != nil {
			for _, topic := range slices.DeleteFunc(unknown, func(topic string) bool { return unusable[topic] == nil }) {
				unusable[topic] = err
			}
		}
	}
	for topic, cause := range unusable {
		unusable[topic] = fmt.Errorf("topic %.249s cannot be written: %w%s", topic, cause, h.kafka.cfg.remedy(cause))
	}
	return unusable
}

package ingest

import (
	"context"
	"fmt"
	"maps"

	"github.com/weirstream/weir/internal/sys/cgroup"
)

// A Host gives a source with independent parts, such as the tables of a database, the means to hold back one part while the others
// continue. It is passed in the context, which also reaches a source that the user has wrapped. It is valid during that call only.
type Host interface {
	// UnusableTopics returns the cause for each of the topics that is not known to accept its records, by name.
	UnusableTopics(ctx context.Context, topics []Destination) map[string]error
	// Report replaces the list of parts that are held back, are Unfinished or have a Warning. Only a Warning leaves the instance ready.
	Report(problems []error)
	// Mark returns the present end of a topic, which follows all batches that have been acknowledged.
	Mark(ctx context.Context, topic string) (Mark, error)
	// History returns the records of a topic before a mark, and those from there to its present end.
	History(ctx context.Context, topic string, mark Mark) (before, after Records, err error)
}

// A Warning is the problem of a part that is still being ingested, but may differ from its topic.
type Warning struct{ Err error }

func (w Warning) Error() string { return w.Err.Error() }

// IsWarning reports whether a problem is a Warning.
func IsWarning(problem error) bool {
	_, is := problem.(Warning)
	return is
}

// Unfinished says that a part is being ingested, but has yet to reach its topic completely. The instance is not ready until then, but
// nobody has to act.
type Unfinished struct{ Err error }

func (u Unfinished) Error() string { return u.Err.Error() }

// Destination is a topic to which a source is about to write.
type Destination struct {
	Name    string
	Keyless bool      // its records have no keys; otherwise they are rows, which must not expire
	Create  *NewTopic // nil if the topic is not to be created
}

// NewTopic holds the settings of a topic. Zero values stand for the defaults; see client.CreateDurableTopic.
type NewTopic struct {
	Partitions  int32
	Replication int16
	Configs     map[string]string
}

type hostKey struct{}

// WithHost returns a context for calls of a source.
func WithHost(ctx context.Context, h Host) context.Context {
	return context.WithValue(ctx, hostKey{}, h)
}

// HostOf returns the Host of a call. If the caller is not a [Loop], all topics exist but cannot be read, and reports are discarded.
func HostOf(ctx context.Context) Host {
	if h, ok := ctx.Value(hostKey{}).(Host); ok {
		return h
	}
	return noHost{}
}

// DestinationID returns the ID of a topic in the cluster to which the caller of a source writes. It is zero if the brokers report none.
func DestinationID(ctx context.Context, topic string) (id [16]byte, _ error) {
	h, ok := HostOf(ctx).(sessionHost)
	if !ok {
		return id, nil
	}
	topics, err := h.kafka.admin.ListTopics(ctx, topic)
	if err != nil {
		return id, fmt.Errorf("look up the destination topic %s: %w%s", topic, err, h.kafka.cfg.remedy(err))
	}
	return topics[topic].ID, nil
}

// HidePosition keeps the position of a source out of the log, because it can contain keys.
func HidePosition(ctx context.Context) {
	if h, ok := HostOf(ctx).(sessionHost); ok {
		h.loop.isPositionHidden = true
	}
}

// StateDir returns Config.StateDir of the caller of a source, or "".
func StateDir(ctx context.Context) string {
	if h, ok := HostOf(ctx).(sessionHost); ok {
		return h.loop.Config.StateDir
	}
	return ""
}

// MemoryLimit returns Config.MemoryLimit of the caller of a source, or its default.
func MemoryLimit(ctx context.Context) int64 {
	if h, ok := HostOf(ctx).(sessionHost); ok && h.loop.Config.MemoryLimit > 0 {
		return h.loop.Config.MemoryLimit
	}
	if container, _ := cgroup.Memory(); container > 0 {
		return min(cgroup.ForApp(container, 1), cgroup.DefaultBudget)
	}
	return cgroup.DefaultBudget
}

type noHost struct{}

func (noHost) UnusableTopics(context.Context, []Destination) map[string]error { return nil }
func (noHost) Report([]error)                                                 {}

// sessionHost is the Host of a session of a Loop.
type sessionHost struct {
	loop  *Loop
	kafka *Cluster
}

func (h sessionHost) Report(problems []error) { h.loop.report(problems) }

// UnusableTopics does not fail if Kafka is unavailable, because an error of the source would make the loop reopen it.
func (h sessionHost) UnusableTopics(ctx context.Context, topics []Destination) map[string]error {
	ctx, cancel := context.WithTimeout(ctx, Grace)
	defer cancel()
	return h.kafka.unusableTopics(ctx, topics)
}

func (c *Cluster) unusableTopics(ctx context.Context, topics []Destination) map[string]error {
	unusable := c.findDestinations(ctx, topics)
	if created := c.createDestinations(ctx, topics, unusable); len(created) > 0 {
		maps.Copy(unusable, c.awaitDestinations(ctx, created))
	}
	for _, d := range topics {
		prepare := c.keepRows
		if d.Keyless {
			prepare = c.acceptsNoKey
		}
		if unusable[d.Name] == nil {
			if err := prepare(ctx, d.Name); err != nil {
				unusable[d.Name] = err
			}
		}
	}
	for topic, cause := range unusable {
		unusable[topic] = fmt.Errorf("topic %.249s cannot be written: %w%s", topic, cause, c.cfg.remedy(cause))
	}
	return unusable
}

package restore

import (
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/state"
)

// A Catalog knows topics.
type Catalog interface {
	// ID is what Kafka knows the topic by; zero if it is not known.
	ID(topic string) kadm.TopicID
	// KeepsDeletions is for how long the topic keeps what deletes a key.
	KeepsDeletions(topic string) time.Duration
}

// StoreOf describes the partition of a node's store for a restore.
func StoreOf(p *graph.Plan, topics Catalog, n *graph.Node, part *state.Partition) Store {
	topic := p.ChangelogTopic(n)
	return Store{Topic: topic, Log: topics.ID(topic), Keeps: topics.KeepsDeletions(topic), Part: part, Sessions: n.Store.Kind == "session"}
}

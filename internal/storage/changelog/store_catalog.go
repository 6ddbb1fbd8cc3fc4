package changelog

import (
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/store"
)

// Catalog provides the topic metadata needed for restoration.
type Catalog interface {
	// ID returns the topic ID, or zero if it is unknown.
	ID(topic string) kadm.TopicID
	// DeleteRetention returns how long the topic retains tombstones.
	DeleteRetention(topic string) time.Duration
}

// StoreOf describes the partition of a node's store for a restore.
func StoreOf(p *graph.Plan, topics Catalog, n *graph.Node, part *store.Partition) Store {
	topic := p.ChangelogTopic(n)
	return Store{Topic: topic, Log: topics.ID(topic), DeleteRetention: topics.DeleteRetention(topic), Part: part,
		Purged: n.Store.Window != "", Sessions: n.Store.Kind == "session", Outer: n.Rows.Outer}
}

package stream

import (
	"errors"
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/serde"
)

// A Topic names a sequence of records and says how their keys and values are
// encoded. Reading or writing it with other types does not compile. A Topic is
// a value; its methods return changed copies.
type Topic[K, V any] struct {
	Name        string
	Key         serde.Serde[K]
	Value       serde.Serde[V]
	Partitioner Partitioner // how all its writers place keys; Murmur2 unless set

	time func(V) time.Time
	own  *graph.Placing // by PartitionBy; nil if Partitioner places keys
}

// NewTopic returns the topic called name. It must exist when a topology that
// reads or writes it runs.
func NewTopic[K, V any](name string, key serde.Serde[K], value serde.Serde[V]) Topic[K, V] {
	return Topic[K, V]{Name: name, Key: key, Value: value}
}

// Timestamps takes event time from the value instead of the Kafka record. A
// zero time is an error of the record, to which the source's policy applies. A
// tombstone has no value, and keeps the Kafka record's time.
func (t Topic[K, V]) Timestamps(f func(V) time.Time) Topic[K, V] { t.time = f; return t }

// A TopicOption configures a repartition topic.
type TopicOption func(*topicSettings)

type topicSettings struct {
	partitions int
	own        *graph.Placing
	placed     *flow.Partitioner // nil: as follows from what is written

	skipsUnchanged bool
}

// Partitions gives the topic n partitions instead of as many as what writes it
// reads.
func Partitions(n int) TopicOption { return func(s *topicSettings) { s.partitions = n } }

// SkipUnchanged is for tables that are grouped: a change that leaves its row's value as it was is not sent, as when a bid is not the
// highest. Groups hear nothing of it: their time and headers stay, too.
func SkipUnchanged() TopicOption { return func(s *topicSettings) { s.skipsUnchanged = true } }

var errNoChanges = errors.New("SkipUnchanged is for tables that are grouped: the records of a stream change nothing")

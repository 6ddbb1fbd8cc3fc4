package stream

import (
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// A Partitioner places keys on partitions. Topics that meet in one task must
// agree in theirs.
type Partitioner int

// The partitioners.
const (
	Murmur2 Partitioner = iota // Java clients and franz-go
	CRC32                      // librdkafka and the clients built on it
	// InnerKey is Kafka Streams' for windowed keys: Murmur2 of the key without its
	// window, so that all windows of a key are on one partition, that of the key.
	InnerKey
)

func (p Partitioner) flow() flow.Partitioner { return flow.Partitioner(p) }

// PlacedBy says how all writers of the topic place keys. Topics with windowed keys
// that Kafka Streams writes, or is to read as tables, are placed by [InnerKey].
func (t Topic[K, V]) PlacedBy(p Partitioner) Topic[K, V] { t.Partitioner = p; return t }

// PlacedBy places the keys of a repartition topic as those of the topics that it is
// to meet are, instead of by Murmur2.
func PlacedBy(p Partitioner) TopicOption {
	return func(s *topicSettings) { by := p.flow(); s.placed = &by }
}

// placedBy is how a repartition topic below n places keys of type K: windowed keys
// stay where their inner keys are.
func placedBy[K any](n *graph.Node, o topicSettings) flow.Partitioner {
	switch {
	case o.own != nil:
		return flow.Murmur2 // the user's function places them
	case o.placed != nil:
		return *o.placed
	case n.InnerKey && isWindowed[K]():
		return flow.InnerKey
	}
	return flow.Murmur2
}

// place lets both ends of a repartition topic place keys by p.
func place(in *graph.Node, p flow.Partitioner) {
	for _, n := range []*graph.Node{in, in.Twin} {
		n.Partitioner, n.InnerKey = p, p.IsInner()
	}
}

// isWindowed reports whether K is a window.Key.
func isWindowed[K any]() bool {
	t := reflect.TypeFor[K]()
	return t.PkgPath() == reflect.TypeFor[window.Span]().PkgPath() && strings.HasPrefix(t.Name(), "Key[")
}

var errPlacedWhole = errors.New("the rows are where their keys are placed without the window, and the topic places them by key and " +
	"window, so that neither Weir nor Kafka Streams could join what they read from it: describe the topic with " +
	"PlacedBy(stream.InnerKey), or, if it has to stay as it is, let SelectKeyRecord return each record's key")

// checkPlaces says why keys cannot be placed by p.
func checkPlaces(p flow.Partitioner, key any) error {
	if p.IsInner() && serde.WindowBytes(key) == 0 {
		return fmt.Errorf("keys encoded as %s cannot be placed by stream.InnerKey: it is for those of serde.TimeWindowed and serde.Windowed",
			serde.Describe(key))
	}
	return nil
}

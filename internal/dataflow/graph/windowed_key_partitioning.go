package graph

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/data/remedy"
)

var errNoMatch = errors.New("no topic matches the store's source pattern yet")

// checkInnerKey returns an error if one input of n partitions windowed keys with their window and another without it.
func (n *Node) checkInnerKey() error {
	if n.Kind != Stateful && !n.LooksUp() && !n.merges() {
		return nil
	}
	for _, p := range n.Parents {
		if p.InnerKey == n.Parents[0].InnerKey {
			continue
		}
		inner, whole := p, n.Parents[0]
		if whole.InnerKey {
			inner, whole = whole, inner
		}
		return fmt.Errorf("inputs are not co-partitioned: %s (%s) partitions keys without their window, but %s (%s) "+
			"includes the window"+remedy.List(
			"if Kafka Streams writes the second input's topic, declare it with PlacedBy(stream.InnerKey)",
			"otherwise add Repartition(name, stream.PlacedBy(stream.InnerKey)) to that input",
		), inner.Name, inner.Where, whole.Name, whole.Where)
	}
	return nil
}

// partitionerOf returns the partitioner for the keys of store n, on which all sources agree, and the length of the
// window suffix to strip before applying it.
func (s *Sub) partitionerOf(n *Node) (place func(key []byte, partitions int32) (int32, error), suffixLen int) {
	sources := s.dataSources()
	if len(sources) == 0 {
		return func([]byte, int32) (int32, error) { return 0, errNoMatch }, 0
	}
	for _, source := range sources {
		if !source.InnerKey {
			if n.InnerKey {
				suffixLen = n.WindowBytes
			}
			return n.readerOf(source).Place, suffixLen
		}
	}
	return n.readerOf(sources[0]).Place, 0
}

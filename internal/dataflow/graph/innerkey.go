package graph

import (
	"errors"
	"fmt"
)

var errNoMatch = errors.New("no topic matches the pattern that it is made of yet")

// innerAlike returns an error if windowed keys meet in n that are on partitions by
// all of the key on one side, and by the key without its window on the other.
func (n *Node) innerAlike() error {
	if n.Kind != Stateful && !n.LooksUp && n.Op != "merge" {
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
		return fmt.Errorf("equal keys would not meet: those of %s (%s) are placed on partitions without their window, "+
			"and those of %s (%s) with it. If Kafka Streams writes the topic of the latter, describe it with PlacedBy(stream.InnerKey); if not, "+
			"put Repartition(name, stream.PlacedBy(stream.InnerKey)) in front", inner.Name, inner.Where, whole.Name, whole.Where)
	}
	return nil
}

// placeOf returns what places the keys of a store's rows, as all sources do where
// several meet, and how many bytes at their end it is not to see: rows by window are
// where the topics of their inner keys have those.
func (s *Sub) placeOf(n *Node) (place func(key []byte, partitions int32) (int32, error), cut int) {
	if len(s.Sources) == 0 {
		return func([]byte, int32) (int32, error) { return 0, errNoMatch }, 0
	}
	for _, source := range s.Sources {
		if !source.InnerKey {
			if n.InnerKey {
				cut = n.WindowBytes
			}
			return n.readerOf(source).Place, cut
		}
	}
	return n.readerOf(s.Sources[0]).Place, 0
}

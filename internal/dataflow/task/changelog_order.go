package task

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// Without transactions, any subset of the records in flight can survive a crash, and the input is then processed again with the state
// that survived. That state can suppress the second attempt: the row is unchanged, the ID is a duplicate, the timer is gone. So a store's
// changelog records are sent only after everything downstream of the store is acknowledged: all output, and the changelogs of later stores.
//
// The second attempt also starts at the old watermark, so it needs the rows that expired during the first. Their tombstones are sent only
// after the offsets are committed. If those tombstones are lost, the committed watermark expires the restored rows again.

// SendChangelogs sends the buffered changelog records of the stores that are furthest downstream.
// The task must be flushed, and all records that it has sent must be acknowledged. A commit repeats that until nothing is left.
func (s *operatorSet) SendChangelogs() error {
	for _, level := range slices.Backward(s.changelogLevels) {
		sent := false
		for _, log := range level {
			if log.buffer.size() > 0 {
				if err := log.buffer.drain(log.send); err != nil {
					return err
				}
				sent = true
			}
		}
		if sent {
			break
		}
	}
	return nil
}

// HasExpiries reports whether SendChangelogs has left tombstones for SendExpiries.
func (s *operatorSet) HasExpiries() bool {
	return s.changelogLevels != nil && slices.ContainsFunc(s.ops, func(o *op) bool { return o.log != nil && len(o.log.buffer.expiries) > 0 })
}

// SendExpiries sends the tombstones of expired rows. The offsets must be committed. The tombstones must be acknowledged before Committed
// is called, so that Pebble never lacks a row that the changelog keeps.
func (s *operatorSet) SendExpiries() {
	for _, level := range s.changelogLevels {
		for _, log := range level {
			log.buffer.drainExpiries(log.send)
		}
	}
}

// DelaysExpiry tells a store whether to call Expiring.
func (l *changelog) DelaysExpiry() bool { return l.buffer != nil }

// Expiring is called by a store before it deletes an expired row; see store.KeyValue.Expire.
func (l *changelog) Expiring(key string, last []byte, ms int64) { l.buffer.expire(key, last, ms) }

// BufferedChangelogBytes returns the memory of the records that wait for SendChangelogs.
func (s *operatorSet) BufferedChangelogBytes() (n int64) {
	for _, level := range s.changelogLevels {
		for _, log := range level {
			n += log.buffer.size()
		}
	}
	return n
}

// orderChangelogs assigns each changelog to its level.
func (s *operatorSet) orderChangelogs(nodes []*graph.Node) {
	order := newStoreOrder(nodes)
	for _, o := range s.ops {
		if o.log == nil {
			continue
		}
		level := order.level(o.node)
		for len(s.changelogLevels) <= level {
			s.changelogLevels = append(s.changelogLevels, nil)
		}
		s.changelogLevels[level] = append(s.changelogLevels[level], o.log)

		// The last changes of a window that closes are normally not logged. After a crash it would close again, without the records
		// that an upstream store suppresses.
		if o.node.ClosesRows() && level > 0 {
			o.FlushBeforeFiring()
		}
	}
}

// A storeOrder says which stores decide what reaches a node.
type storeOrder struct {
	writers map[*graph.Node][]*graph.Node // by shared store: the inputs of the processors that use it
	levels  map[*graph.Node]int
}

// newStoreOrder places a shared store between its processors and their inputs. It cannot follow an input that depends on the store itself.
func newStoreOrder(nodes []*graph.Node) storeOrder {
	s := storeOrder{writers: map[*graph.Node][]*graph.Node{}, levels: map[*graph.Node]int{}}
	for _, processor := range nodes {
		for _, shared := range processor.SharedStores {
			for _, input := range processor.Parents {
				if !s.dependsOn(input, shared, map[*graph.Node]bool{}) {
					s.writers[shared] = append(s.writers[shared], input)
				}
			}
		}
	}
	return s
}

func (s storeOrder) upstream(n *graph.Node) []*graph.Node {
	return slices.Concat(n.Parents, n.SharedStores, s.writers[n])
}

func (s storeOrder) dependsOn(n, store *graph.Node, visited map[*graph.Node]bool) bool {
	if visited[n] {
		return false
	}
	visited[n] = true
	return n == store || slices.ContainsFunc(s.upstream(n), func(up *graph.Node) bool { return s.dependsOn(up, store, visited) })
}

// level returns the highest number of stores on a path to n.
func (s storeOrder) level(n *graph.Node) int {
	level, known := s.levels[n]
	if known {
		return level
	}
	for _, up := range s.upstream(n) {
		stores := s.level(up)
		if up.Store != nil {
			stores++
		}
		level = max(level, stores)
	}
	s.levels[n] = level
	return level
}

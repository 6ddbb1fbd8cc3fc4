package tombstones

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
)

// A policy says when a topic loses its tombstones.
type policy struct {
	known, compacts bool
	deletes         bool // by age or size, so that a key can be absent without a tombstone
	retention       time.Duration
}

// policyOf assumes the worst if the brokers do not provide a topic's configuration. That refuses nothing by itself, because the
// contents of the topic are checked next.
func policyOf(catalog *client.Catalog, topic string) policy {
	configs, _ := catalog.Configs(topic)
	cleanup, known := configs["cleanup.policy"]
	if !known {
		return policy{compacts: true}
	}
	return policy{
		known: true, compacts: strings.Contains(cleanup, "compact"), deletes: strings.Contains(cleanup, "delete"),
		retention: catalog.DeleteRetention(topic),
	}
}

func (p policy) String() string {
	if !p.known {
		return "the topic's configuration cannot be read"
	}
	return fmt.Sprintf("delete.retention.ms is %d", p.retention.Milliseconds())
}

// overdue returns the unread offsets whose tombstones may have expired by now, and reports whether any may expire before the job
// has caught up.
func (c *Checker) overdue(s Source, unread topicio.Ranges, retention time.Duration) (expired topicio.Ranges, atRisk bool) {
	expired = topicio.Ranges{}
	savepointAge := time.Since(c.Saved.Manifest.Created)
	for p, r := range unread {
		backlog, backlogAge := c.backlog(s, p, r)
		switch {
		case savepointAge > retention:
			expired[p] = r
		case backlogAge > retention:
			expired[p] = backlog
		}
		atRisk = atRisk || client.TombstonesAtRisk(max(savepointAge, backlogAge), retention)
	}
	return expired, atRisk
}

// backlog returns the unread offsets that precede the savepoint, and how old their records can be. A recent savepoint of a job that
// has been stopped for a week has unread records of that age. They were all written after the last consumed record.
func (c *Checker) backlog(s Source, p client.TopicPartition, unread topicio.Range) (topicio.Range, time.Duration) {
	saved, _ := c.Saved.Manifest.Topic(p.Topic)
	if p.Partition >= saved.Partitions() {
		return topicio.Range{}, 0
	}
	end, from, since := saved.Ends[p.Partition], int64(-1), time.Time{}
	for _, o := range c.Saved.Manifest.Offsets {
		if client.Partition(o.Topic, o.Partition) == p {
			if from = o.Offset; o.Last != nil {
				since = time.UnixMilli(o.Last.Timestamp)
			}
		}
	}
	if s.Same { // otherwise the saved end offset does not say where the backlog ends
		from, unread.To = unread.From, min(unread.To, end)
	}
	if from >= end {
		return topicio.Range{}, 0
	}
	return unread, time.Since(since)
}

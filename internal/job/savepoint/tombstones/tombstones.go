// Package tombstones detects saved rows whose deletion a restored application would never see, because compaction has removed
// the tombstone from the source topic.
//
// Kafka's log cleaner removes a tombstone no earlier than delete.retention.ms after it was written, and leaves no trace but a missing
// offset. A source is therefore safe if its unread records are younger than that, or if none of their offsets is missing. The cleaner
// also removes all earlier records of the key, so a table is safe as well if each of its saved keys still has a record in the topic.
package tombstones

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/storage/savepoint"
	"github.com/weirstream/weir/internal/storage/topics"
)

// A Checker compares a savepoint with the present contents of a job's source topics.
type Checker struct {
	Saved   *savepoint.Savepoint
	Topics  *topics.Manager       // its catalog holds the sources
	Options []kgo.Opt             // of the consumers
	Changes []releasecheck.Change // of the stores that are restored
}

// A Source is a source topic and the position at which the job would resume it.
type Source struct {
	Node    *graph.Node
	Offsets []int64 // by partition
	Same    bool    // the savepoint's offsets refer to this very topic, and not to a copy or successor
}

// A Finding is the result of checking one source.
type Finding struct {
	Gap   string   // describes the deletions that may be lost; empty if there are none
	Notes []string // consequences that are no obstacle
}

// Refusal returns the gap with its remedies.
func (f Finding) Refusal() remedy.Problem {
	return remedy.Problem{Cause: f.Gap, Remedies: []remedy.Remedy{
		remedy.Otherf("restore a later savepoint"),
		remedy.Otherf(`to rebuild all state from what the sources still hold, run "streamrun reset" instead`),
		remedy.Otherf("restore with --accept-gap, and write the tombstones of the deleted keys again"),
	}}
}

// Check determines whether the restored state may keep rows that were deleted in a source.
func (c *Checker) Check(ctx context.Context, s Source) (f Finding, err error) {
	topic, stores := s.Node.Topic, c.storesWithRows(s.Node)
	policy := policyOf(c.Topics.Catalog, topic)
	if !policy.compacts {
		return f, nil
	}
	var logs topicio.Ranges
	if err := client.Retry(ctx, c.Topics.Log, func() (err error) {
		logs, err = topicio.Bounds(ctx, c.Topics.Client, topicio.LastStable, topic) // the cleaner never passes the last stable offset
		return err
	}); err != nil {
		return f, err
	}
	unread := s.unread(logs)
	if unread.IsEmpty() {
		return f, nil
	}
	if policy.known && c.Topics.Plan.ReadsAsStream(s.Node) {
		f.Notes = append(f.Notes, fmt.Sprintf("Topic %s is compacted, so its stream lacks any unread records that compaction has "+
			"removed. Results that depend on every record, such as counts, can differ from those of an uninterrupted run.", topic))
	}
	if len(stores) == 0 {
		return f, nil
	}
	expired, atRisk := c.overdue(s, unread, policy.retention)
	if f.Gap, err = c.findGap(ctx, s, stores, logs, expired, policy); err != nil {
		return f, fmt.Errorf("cannot check topic %s for expired tombstones: %w", topic, err)
	}
	if f.Gap == "" && atRisk && policy.known {
		f.Notes = append(f.Notes, fmt.Sprintf("Unread tombstones of topic %s may expire soon (%v). Start the application right after "+
			"the restore, or deleted rows can stay in %s.", topic, policy, describe(stores)))
	}
	return f, nil
}

// unread returns the offsets that the job would read. Those below the log start offset are not a matter of compaction.
func (s Source) unread(logs topicio.Ranges) topicio.Ranges {
	unread := topicio.Ranges{}
	for partition, offset := range s.Offsets {
		p := client.Partition(s.Node.Topic, int32(partition))
		if from := max(offset, logs[p].From); from < logs[p].To {
			unread[p] = topicio.Range{From: from, To: logs[p].To}
		}
	}
	return unread
}

// findGap looks for a missing offset in the expired ranges, and describes its effect on the stores that may be affected.
func (c *Checker) findGap(ctx context.Context, s Source, stores []store, logs, expired topicio.Ranges, policy policy) (string, error) {
	opts := append([]kgo.Opt{kgo.FetchMaxWait(100 * time.Millisecond)}, c.Options...)
	missing, err := topicio.FindMissing(ctx, opts, expired)
	if missing == nil {
		return "", err
	}
	var affected []store
	for _, st := range stores {
		if c.canCompareKeys(s, st) {
			if st.absent, err = c.findAbsentKeys(ctx, opts, st, logs); err != nil {
				return "", err
			} else if st.absent.count == 0 {
				continue
			}
		}
		affected = append(affected, st)
	}
	if len(affected) == 0 {
		return "", nil
	}
	return fmt.Sprintf("%v, offset %d: compaction has removed records that the savepoint has not read, and tombstones among them may "+
		"have expired (%v), so deleted rows would stay in %s",
		missing.TopicPartition, missing.Offset, policy, describe(affected)), nil
}

func describe(stores []store) string {
	var names []string
	for _, st := range stores {
		names = append(names, st.String())
	}
	return strings.Join(names, " and ")
}

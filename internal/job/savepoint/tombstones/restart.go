package tombstones

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/stalekeys"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/topics"
	"github.com/weirstream/weir/internal/sys/errclass"
)

const (
	// restartTimeout bounds how long the search for a missing offset delays a start.
	restartTimeout = 5 * time.Second
	// maxLoggedKeys is the number of absent keys that one start logs.
	maxLoggedKeys = 10_000
)

// A Restart checks the sources of a job that resumes at its committed offsets.
type Restart struct {
	Topics   *topics.Manager
	Options  []kgo.Opt // of the consumers
	StateDir string    // for temporary files
}

// Check refuses a job that has a row whose tombstone has expired unread, and warns of the stores for which it cannot tell. It reads
// records only if unread ones are older than delete.retention.ms, and compares keys only if compaction has removed one of those.
func (r Restart) Check(ctx context.Context) error {
	k := r.Topics
	r.Options = append([]kgo.Opt{kgo.FetchMaxWait(100 * time.Millisecond)}, r.Options...)
	for _, s := range r.findSuspects(ctx) {
		mayRefuse, err := r.mayRefuse(ctx, s)
		if err != nil {
			return fmt.Errorf("cannot check topic %s for expired tombstones: %w", s.source.Topic, err)
		}
		var unproven []*graph.Node
		for _, store := range k.Plan.TombstoneReaders(s.source) {
			if !mayRefuse || !k.Plan.KeepsSourceKeys(store, s.source) {
				unproven = append(unproven, store)
			} else if err := r.compareKeys(ctx, s, store); err != nil {
				return err
			}
		}
		if len(unproven) > 0 {
			k.Log.Warn("tombstones of a compacted source may have expired unread; the job continues. If the application was stopped or "+
				"behind for longer than delete.retention.ms, rows that were deleted meanwhile stay in the listed stores: write their "+
				"tombstones again, or run streamrun reset, which deletes all state and offsets of the application",
				"topic", s.source.Topic, "stores", declaredNames(unproven), "delete_retention", s.policy.retention, "because", s.evidence())
		}
	}
	return nil
}

// A suspect is a source whose tombstones may have expired since the job's committed offsets.
type suspect struct {
	source  *graph.Node
	policy  policy
	missing *topicio.MissingOffset // nil if the search has not ended
}

func (s suspect) evidence() string {
	if s.missing == nil {
		return "unread records are older than delete.retention.ms, and too many or too slow to check"
	}
	return fmt.Sprintf("compaction has removed the unread offset %d of partition %d", s.missing.Offset, s.missing.Partition)
}

func (r Restart) findSuspects(ctx context.Context) (suspects []suspect) {
	k := r.Topics
	limited, cancel := context.WithTimeout(ctx, restartTimeout)
	defer cancel()
	for _, n := range k.Plan.Nodes {
		if n.Kind != graph.Source || n.ServesEdits() {
			continue
		}
		policy := policyOf(k.Catalog, n.Topic)
		if !policy.known || !policy.compacts || len(k.Plan.TombstoneReaders(n)) == 0 {
			continue
		}
		overdue, err := k.Overdue(limited, n.Topic, policy.retention)
		if err != nil && ctx.Err() == nil {
			k.Log.Info("cannot check a compacted source for expired tombstones", "topic", n.Topic, "error", err)
		}
		missing, err := topicio.FindMissing(limited, r.Options, overdue)
		if (missing != nil || err != nil) && ctx.Err() == nil {
			suspects = append(suspects, suspect{n, policy, missing})
		}
	}
	return suspects
}

// mayRefuse reports whether a key without a record would prove the loss of a tombstone that the user has not accepted.
func (r Restart) mayRefuse(ctx context.Context, s suspect) (bool, error) {
	if s.missing == nil || s.policy.deletes {
		return false, nil
	}
	var accepted topicio.Ranges
	err := client.Retry(ctx, r.Topics.Log, func() (err error) {
		accepted, err = r.Topics.AcceptedGap(ctx, s.source.Topic)
		return err
	})
	return s.missing.Offset >= accepted[s.missing.TopicPartition].To, err
}

// compareKeys returns an error if a store's changelog has a row whose key has no record in the source.
func (r Restart) compareKeys(ctx context.Context, s suspect, store *graph.Node) error {
	k, topic := r.Topics, s.source.Topic
	k.Log.Info("comparing the keys of a store with those of its source", "store", store.Declared(), "topic", topic, "because", s.evidence())
	var absent int
	err := client.Retry(ctx, k.Log, func() error {
		absent = 0
		rows, current := r.readAll(ctx, k.Plan.ChangelogTopic(store)), r.readAll(ctx, topic)
		return stalekeys.Finder{Dir: r.StateDir}.Find(ctx, rows, current, func(key string) error {
			if absent++; absent <= maxLoggedKeys {
				k.Log.Debug("a stored row has been deleted from its source", "topic", topic, "key", flow.Text([]byte(key)))
			}
			return nil
		})
	})
	if err != nil {
		return fmt.Errorf("cannot check topic %s for expired tombstones: %w", topic, err)
	} else if absent == 0 {
		return nil
	}
	return errclass.Refused(fmt.Errorf("store %s has rows that were deleted from topic %s while the job was stopped or behind: %s (%v), "+
		"and the topic lacks %d of the store's keys%s", store.Declared(), topic, s.evidence(), s.policy, absent, remedy.List(
		"write a tombstone for each of those keys to the topic; a start with the log level debug lists them",
		`to rebuild all state from what the sources still hold, run "streamrun reset"`,
	)))
}

// readAll looks up the end of a topic only when it begins to read, so that a source has the keys of all rows that were read before.
func (r Restart) readAll(ctx context.Context, topic string) iter.Seq2[*kgo.Record, error] {
	return func(yield func(*kgo.Record, error) bool) {
		logs, err := topicio.Bounds(ctx, r.Topics.Client, topicio.LastStable, topic)
		if err != nil {
			yield(nil, err)
			return
		}
		topicio.Scan(ctx, r.Options, logs)(yield)
	}
}

func declaredNames(stores []*graph.Node) (names []string) {
	for _, n := range stores {
		names = append(names, n.Declared())
	}
	return names
}

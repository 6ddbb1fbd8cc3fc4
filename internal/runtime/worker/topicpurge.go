package worker

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/client"
)

// purger deletes obsolete records from internal topics: repartition records below the committed offset, and changelog
// prefixes that contain only closed windows or rows already written to a sink database.
type purger struct {
	cfg      *Config
	last     time.Time                  // start of the latest purge; belongs to the worker goroutine
	inFlight atomic.Bool                // set while a purge runs
	deleted  map[string]map[int32]int64 // known log start offsets; guarded by inFlight
}

// PurgeEvery is the default interval between deletions of obsolete records from internal topics.
const PurgeEvery = 10 * time.Second

// purgeWhileIdle deletes what the last commits have made obsolete, because a job without input makes no further commit. There must be no
// uncommitted work. It does nothing while a savepoint copies the topics, or if the worker may have been evicted from the group: the topics
// may then have been recreated.
func (w *Worker) purgeWhileIdle() {
	if !w.txn.lastCommitEnd.IsZero() && w.pause == nil && w.session.client.IsMember() {
		w.purger.purge(w.tasks.running)
	}
}

// purge sends a DeleteRecords request in the background, if one is due. The positions of the tasks must be the committed positions.
func (p *purger) purge(running []*task.Task) {
	if time.Since(p.last) < cmp.Or(p.cfg.PurgeEvery, PurgeEvery) || !p.inFlight.CompareAndSwap(false, true) {
		return
	}
	p.last = time.Now()
	if p.deleted == nil {
		p.deleted = map[string]map[int32]int64{}
	}
	before := kadm.Offsets{}
	add := func(topic string, partition int32, at int64) {
		if at > p.deleted[topic][partition] {
			before.AddOffset(topic, partition, at, -1)
		}
	}
	for _, t := range running {
		for _, in := range t.InputList() {
			if in.Internal {
				add(in.Topic, in.Partition, in.Position())
			}
		}
		needed := func(topic string, from int64) { add(topic, t.ID.Partition, from) }
		t.NeededFrom(needed)
		if p.cfg.Databases != nil {
			p.cfg.Databases.NeededFrom(t.ID, needed)
		}
	}
	go func() {
		defer p.inFlight.Store(false)
		if len(before) == 0 {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		done, err := p.cfg.Admin.DeleteRecords(ctx, before)
		if err != nil && !p.cfg.Catalog.WarnIfUnsupported(p.cfg.Log, kmsg.DeleteRecords, err) {
			p.cfg.Log.Warn("cannot purge obsolete records from internal topics; retrying later; processing is not affected, "+
				"but the topics grow until a purge succeeds", "error", err)
		}
		done.Each(func(r kadm.DeleteRecordsResponse) {
			if r.Err != nil {
				p.warnIfDenied(r.Topic, r.Err)
				return
			}
			if p.deleted[r.Topic] == nil {
				p.deleted[r.Topic] = map[int32]int64{}
			}
			p.deleted[r.Topic][r.Partition] = r.LowWatermark
		})
	}()
}

// warnIfDenied warns once per topic about a permanent purge failure. It ignores transient errors.
func (p *purger) warnIfDenied(topic string, err error) {
	if p.cfg.Catalog.WarnIfUnsupported(p.cfg.Log, kmsg.DeleteRecords, err) || !client.Permanent(err) ||
		!p.cfg.Catalog.MarkDenied("DELETE", topic) {
		return
	}
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		p.cfg.Log.Warn("an internal topic will grow without limit because the brokers reject the deletion of its records; "+
			"check that its cleanup.policy includes delete, and that the cluster allows DeleteRecords requests",
			"topic", topic, "error", err)
		return
	}
	p.cfg.Log.Warn("an internal topic will grow without limit because the app is not authorized to delete its records; grant "+
		"the ACL with kafka-acls.sh --add --operation Delete --topic", "topic", topic, "right", "DELETE", "error", err)
}

package restore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/job/savepoint/rows"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// recreateTopics is step 5. The new topic IDs make every instance and standby replica discard its local rows.
func (r *restore) recreateTopics(ctx context.Context) error {
	r.step(5, "recreating the internal topics")
	if err := r.deleteState(ctx); err != nil {
		return err
	}
	if err := r.reach(AfterDelete); err != nil {
		return err
	}
	// Record topics before creating them, so that the next attempt finds them even if it is made with another release.
	err := r.updateInventory(ctx, func(inv *inventory.Inventory) error {
		if !r.isOwn(inv.Restoring) {
			return ErrSuperseded
		}
		maps.Copy(inv.Topics, inventory.Of(r.plan, r.layout.Tasks))
		return nil
	})
	if err != nil {
		return err
	}
	if err := r.connect(); err != nil { // the catalog and the client's metadata cache still hold the deleted topics
		return err
	}
	err = r.retry(ctx, func() error {
		if err := r.topics.Catalog.Load(ctx, externalTopics(r.plan)...); err != nil {
			return err
		}
		return r.topics.CreateInternal(ctx, r.layout)
	})
	if err != nil {
		return err
	}
	r.created = map[string]kadm.TopicID{}
	for _, name := range r.internalTopics() {
		r.created[name] = r.topics.Catalog.ID(name)
	}
	return r.reach(AfterCreate)
}

func (r *restore) deleteState(ctx context.Context) error {
	var old map[string]kadm.TopicID
	var committed map[client.TopicPartition]kadm.Offset
	err := r.retry(ctx, func() (err error) {
		if old, err = r.findInternalTopics(ctx); err == nil {
			committed, err = r.committedOffsets(ctx)
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := r.checkMark(ctx); err != nil { // proves that no topic in old belongs to a later restore
		return err
	}
	if err := r.reach(BeforeDelete); err != nil {
		return err
	}
	var removed []checkpoint.Offset
	for p := range committed {
		if _, internal := old[p.Topic]; !internal { // the others go with their topics
			removed = append(removed, checkpoint.Offset{Topic: p.Topic, Partition: p.Partition, Offset: -1, Epoch: -1, Meta: checkpoint.NoMeta})
		}
	}
	if err := r.producer.commitOffsets(ctx, removed); err != nil {
		return err
	}
	return r.retry(ctx, func() error { return r.topics.DeleteByID(ctx, r.withoutInPlace(old)) })
}

// write is step 6.
func (r *restore) write(ctx context.Context) error {
	r.step(6, "writing rows and offsets")
	copies := slices.DeleteFunc(slices.Clone(r.copies), func(c *topicCopy) bool { return c.inPlace })
	var total int64
	for _, c := range copies {
		total += c.savedRecords()
	}
	progress := startProgress(r.job.Progress, "wrote", total)
	defer progress.stop()
	for _, c := range copies {
		if err := r.writeCopy(ctx, c, progress); err != nil {
			return err
		}
	}
	if err := r.writeUsedSagaIDs(ctx); err != nil {
		return err
	}
	if err := r.writeCorrections(ctx); err != nil {
		return err
	}
	if err := r.reach(DuringRows); err != nil {
		return err
	}
	if err := r.producer.commit(ctx); err != nil {
		return err
	}
	if err := r.reach(AfterRows); err != nil {
		return err
	}
	for _, in := range r.inputs {
		for i := range in.offsets {
			if id, internal := r.created[in.topic]; internal {
				in.offsets[i].Meta.Topic = id
			}
		}
	}
	if err := r.producer.commitOffsets(ctx, r.offsets()); err != nil {
		return err
	}
	return r.reach(AfterOffsets)
}

func (r *restore) writeCopy(ctx context.Context, c *topicCopy, progress *progress) error {
	var records int64
	err := r.convert(ctx, c, 1, progress, func(rec rows.Record) error {
		records++
		return r.producer.send(ctx, c.topic, rec.Partition, rec.Key, rec.Value, rec.Time, rec.Headers)
	})
	if checked := c.records.Load(); err == nil && records != checked {
		return fmt.Errorf("%s: the conversion gave %d records when it was checked and %d now; a Migrate function or partitioner is "+
			"not deterministic, so correct that function first", c.name, checked, records)
	}
	return err
}

// verify reads back what step 6 wrote. Brokers write transaction markers after they have acknowledged a commit, so it waits.
func (r *restore) verify(ctx context.Context) error {
	for began := time.Now(); ; {
		err := r.verifyTopics(ctx)
		if err == nil {
			err = r.verifyOffsets(ctx)
		}
		if err == nil {
			return nil
		}
		if err := r.checkMark(ctx); err != nil {
			return err
		}
		_, final := errors.AsType[foreignWriteError](err)
		if final || time.Since(began) > requestTimeout || sleep.For(ctx, pollInterval) != nil {
			return err
		}
	}
}

// A foreignWriteError reports records that the restore did not write. Waiting cannot resolve it.
type foreignWriteError struct{ error }

func (r *restore) verifyTopics(ctx context.Context) error {
	names := r.internalTopics()
	ends, err := r.listOffsets(ctx, r.ends.ListEndOffsets, names...)
	if err != nil {
		return err
	}
	stable, err := r.listOffsets(ctx, r.ends.ListCommittedOffsets, names...)
	if err != nil {
		return err
	}
	for _, name := range names {
		if r.isInPlace(name) {
			if err := r.verifyInPlace(name, ends[name]); err != nil {
				return err
			}
			continue
		}
		for p, end := range ends[name] {
			w := r.producer.writtenTo(name, int32(p))
			text := fmt.Sprintf("topic %s, partition %d, ends at offset %d (last stable offset %d), but the restore wrote %d records "+
				"in %d transactions", name, p, end, stable[name][p], w.records, w.transactions)
			switch {
			case end > w.records+2*w.transactions: // a new coordinator may write a marker again
				return foreignWriteError{fmt.Errorf("%s; something else writes to the topic", text)}
			case end < w.records+w.transactions || stable[name][p] != end:
				return errors.New(text)
			}
		}
	}
	return nil
}

func (r *restore) verifyOffsets(ctx context.Context) error {
	committed, err := r.committedOffsets(kadm.RequireStable(ctx))
	if err != nil {
		return err
	}
	for _, o := range r.offsets() {
		p := client.Partition(o.Topic, o.Partition)
		meta, err := o.Meta.Encode()
		if got, ok := committed[p]; err != nil || !ok || got.At != o.Offset || got.Metadata != meta {
			return fmt.Errorf("the final check failed: consumer group %s does not have the offset that the restore committed for "+
				"%v; if another client commits offsets to that group, stop it first", r.plan.App, p)
		}
		delete(committed, p)
	}
	if extra := slices.Collect(maps.Keys(committed)); len(extra) > 0 {
		return fmt.Errorf("the final check failed: consumer group %s has an offset for %v, which the restore did not commit; "+
			"if another client commits offsets to that group, stop it first", r.plan.App, extra[0])
	}
	return nil
}

package restore

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/job/savepoint/rows"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

// A topicCopy is a saved changelog or repartition topic, and the topic that receives its records.
type topicCopy struct {
	name    string // of the store or repartition
	topic   string
	files   []savepoint.File
	unread  []int64      // of a repartition topic: the first offset to copy, by partition
	records atomic.Int64 // after conversion
	limit   int32        // the largest batch that a new topic would accept, in bytes
	inPlace bool         // the topic already holds the rows, and is neither recreated nor written
}

func (c *topicCopy) savedRecords() (n int64) {
	for _, f := range c.files {
		n += f.Records
	}
	return n
}

// compareTopology matches the job's stores and internal topics with the saved ones.
func (r *restore) compareTopology(ctx context.Context) error {
	facts, err := r.saved.Facts(ctx)
	if err != nil {
		return err
	}
	facts.Drop = slices.Concat(r.droppedState(), r.unusedStores())
	for _, name := range facts.InPlace {
		t, _ := r.manifest.Topic(name)
		facts.Empty[name] = slices.Equal(r.target.starts[name], t.Ends)
	}
	r.comparison = releasecheck.Compare(r.plan, r.layout.Tasks, r.manifest.Inventory, facts)
	r.checkDrops()
	for _, problem := range r.comparison.Problems {
		r.report.refuse("%s", problem)
	}
	if limit := r.opts.Watermark; limit != nil {
		r.comparison.Next.LimitStarts(limit.UnixMilli())
	}
	return r.report.err()
}

// storedName returns the saved topic that an internal topic of the job continues, or "".
func (r *restore) storedName(topic string) string {
	for _, c := range r.comparison.Changes {
		if c.Topic == topic {
			return c.Stored
		}
	}
	return ""
}

func (r *restore) isDropped(c releasecheck.Change) bool {
	return c.Action == releasecheck.Dropped || c.Node != nil && slices.ContainsFunc(r.opts.Drop, c.Node.HasName)
}

// planCopies selects the saved topics whose records are written.
func (r *restore) planCopies(ctx context.Context) error {
	for _, c := range r.comparison.Changes {
		t, isSaved := r.manifest.Topic(c.Stored)
		if !isSaved || c.Topic == "" || c.Role == inventory.DatabaseLog || r.isDropped(c) {
			continue
		}
		copied := &topicCopy{name: c.Name, topic: c.Topic, files: r.manifest.FilesOf(t.Name), inPlace: r.manifest.IsInPlace(t.Name)}
		if copied.inPlace && c.Action != releasecheck.Kept && c.Action != releasecheck.Renamed {
			r.report.refuse("store %s would be %s, but the savepoint lacks its rows, because it holds only what a deployment was about "+
				"to change; use the release that was being deployed", c.Name, c.Action)
		}
		if c.Role == inventory.Repartition {
			offsets := r.savedOffsets(t)
			for _, f := range copied.files {
				first, err := r.firstUnread(ctx, t, f, offsets[f.Partition])
				if err != nil {
					return err
				}
				copied.unread = append(copied.unread, first)
			}
		}
		hasNewInput := slices.ContainsFunc(r.inputs, func(in *input) bool {
			return in.stateMoves && c.Role == inventory.Changelog && r.plan.SubOf(in.node) == r.plan.SubOf(c.Node)
		})
		r.rows.Saved[c.Topic] = rows.Saved{
			Topic: r.manifest.Inventory.Topics[t.Name], Partitions: t.Partitions(), CheckPlacement: hasNewInput, Migrate: c.Migrate,
			Erase: c.Erase,
		}
		r.copies = append(r.copies, copied)
	}
	return nil
}

// maxReaders bounds the files that the check reads at once.
const maxReaders = 4

// checkRows verifies every file, and runs every conversion without keeping the result. Step 6 converts again, which needs no disk.
func (r *restore) checkRows(ctx context.Context) error {
	if len(r.report.problems) > 0 { // spare the operator a long wait for a refusal
		return nil
	}
	limits, err := r.topics.DryRunInternal(ctx, r.layout)
	if err != nil {
		return err
	}
	total, _ := r.manifest.Size()
	progress := startProgress(r.job.Progress, "checked", total)
	defer progress.stop()
	now, read := time.Now().UnixMilli(), map[string]bool{}
	for _, c := range r.copies {
		limit := limits[c.topic]
		r.topics.Catalog.ApplyClientLimit(limit)
		c.limit = limit.MaxBytes
		err := r.convert(ctx, c, min(runtime.GOMAXPROCS(0), maxReaders), progress, func(rec rows.Record) error {
			c.records.Add(1)
			if rejected := limit.CheckRecord(rec.Key, rec.Value, rec.Headers, rec.Time, now); rejected != nil {
				return fmt.Errorf("key %s: %w; change the limit with internal-topic-config", flow.Text(rec.Key), rejected)
			}
			return nil
		})
		if err != nil {
			return err
		}
		for _, f := range c.files {
			read[f.Name()] = true
		}
	}
	for _, f := range r.manifest.Files {
		if read[f.Name()] {
			continue
		}
		if err := r.saved.Read(ctx, f, func(savepoint.Record) error { return nil }); err != nil {
			return err
		}
		progress.done.Add(f.Records)
	}
	return nil
}

// convert streams the records of a topic, as the job needs them, to emit. With more than one reader, emit is called concurrently.
func (r *restore) convert(ctx context.Context, c *topicCopy, readers int, progress *progress, emit func(rows.Record) error) error {
	converter, err := r.rows.Converter(c.topic)
	if err != nil {
		return err
	}
	now := time.Now().UnixMilli()
	stamped := emit
	if c.unread == nil { // rows hold their own event time, and are saved without a timestamp
		stamped = func(rec rows.Record) error {
			rec.Time = now
			return emit(rec)
		}
	}
	g, readCtx := errgroup.WithContext(ctx)
	g.SetLimit(readers)
	for _, f := range c.files {
		g.Go(func() error {
			return r.saved.Read(readCtx, f, func(rec savepoint.Record) error {
				if progress.done.Add(1); c.unread != nil && rec.Offset < c.unread[f.Partition] {
					return nil
				}
				return converter.Convert(
					rows.Record{Partition: f.Partition, Key: rec.Key, Value: rec.Value, Time: rec.Timestamp, Headers: rec.Headers}, stamped)
			})
		})
	}
	if err = g.Wait(); err == nil {
		err = converter.Finish(stamped)
	}
	if err != nil && !errors.Is(err, savepoint.ErrCorrupt) {
		return fmt.Errorf("cannot restore %s: %w", c.name, err)
	}
	return err
}

func (r *restore) describeChange(c releasecheck.Change) string {
	text := fmt.Sprintf("%s (%s): %v", c.Name, c.Role, c.Action)
	if r.isDropped(c) {
		return fmt.Sprintf("%s (%s): dropped", c.Name, c.Role)
	}
	if t, ok := r.manifest.Topic(c.Stored); ok && c.Topic != "" {
		text += fmt.Sprintf(", %d saved partitions", t.Partitions())
	}
	for _, copied := range r.copies {
		if copied.topic == c.Topic {
			text += fmt.Sprintf(", %d records", copied.savedRecords())
		}
	}
	if r.isInPlace(c.Topic) {
		text += ", left in place"
	}
	for _, note := range c.Notes {
		text += "; " + note
	}
	return text
}

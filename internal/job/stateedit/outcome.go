package stateedit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/topics"
	"github.com/weirstream/weir/internal/sys/sleep"
)

const pollInterval = 100 * time.Millisecond

// await waits until the job has committed offsets past ends. It returns false if the edits stay queued because nothing runs.
func (b *batch) await(ctx context.Context, ends map[int32]int64) (bool, error) {
	later := fmt.Sprintf(`"streamrun state conflicts JOB %s" lists the edits that were not applied`, b.table.Declared())
	if b.Wait == 0 {
		fmt.Fprintf(b.job.Out, "Not waiting for the job; %s.\n", later)
		return false, nil
	}
	least, since := int64(-1), time.Now()
	for {
		running, merr := b.manager.HasMembers(ctx) // first, so that a job that applies the edits and stops is not missed
		left, perr := b.pending(ctx, ends)
		switch err := errors.Join(merr, perr); {
		case err != nil && !client.IsTransient(err):
			return false, fmt.Errorf("the edits are queued, but their outcome is unknown; %s: %w", later, err)
		case err != nil:
		case left == 0:
			return true, nil
		case !running:
			fmt.Fprintf(b.job.Out, "The job is not running. It applies the edits when it starts, before any other input; %s.\n", later)
			return false, nil
		case left != least:
			least, since = left, time.Now()
		}
		if time.Since(since) > b.Wait {
			return false, fmt.Errorf("the job has applied no edit for %v; the edits stay queued. Check that the deployed version calls "+
				"Editable and that its tasks are running; %s", b.Wait, later)
		}
		b.progress("waiting for the job to apply %s", count(least, "edit"))
		if err := sleep.For(ctx, pollInterval); err != nil {
			return false, fmt.Errorf("interrupted; the edits stay queued, and %s: %w", later, err)
		}
	}
}

// pending returns how many records before ends the job has not committed.
func (b *batch) pending(ctx context.Context, ends map[int32]int64) (left int64, _ error) {
	k := b.manager
	got, err := client.CommittedSoFar(ctx, k.Client, k.Catalog, k.Plan.App, map[string][]int32{b.topic: slices.Sorted(maps.Keys(ends))})
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return 0, err
	}
	for p, end := range ends {
		left += max(end-max(got[b.topic][p].Offset, 0), 0)
	}
	return left, nil
}

// printResult counts the batch's conflicts, which begin at or after the offset from.
func (b *batch) printResult(ctx context.Context, from int64) error {
	var unchanged, conflicts int64
	var lines []string
	err := readConflicts(ctx, b.manager, b.table, from, func(c Conflict) error {
		switch {
		case c.Batch != b.id:
		case c.Reason == operator.EditUnchanged:
			unchanged++
		default:
			if conflicts++; conflicts <= shownRows {
				lines = append(lines, c.String())
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("the job has processed the edits, but their outcome is unknown; \"streamrun state conflicts JOB %s\" "+
			"lists the edits that were not applied: %w", b.table.Declared(), err)
	}
	// With at-least-once processing, an edit that is replayed after a crash is reported again.
	fmt.Fprintf(b.job.Out, "%d applied, %d unchanged, %s.\n", max(b.rows-unchanged-conflicts, 0), unchanged, count(conflicts, "conflict"))
	for _, line := range lines {
		fmt.Fprintf(b.job.Out, "  %s\n", line)
	}
	if conflicts > shownRows {
		fmt.Fprintf(b.job.Out, "  and %d more; \"streamrun state conflicts JOB %s\" lists all, under batch %s\n",
			conflicts-shownRows, b.table.Declared(), b.id)
	}
	if conflicts > 0 {
		return command.Exit(1)
	}
	return nil
}

// A Conflict is an edit that was not applied. ConflictsCommand prints them as JSON lines.
type Conflict struct {
	Key  json.RawMessage `json:"key"`
	Time time.Time       `json:"time"` // when the job rejected the edit
	operator.EditConflict
}

func (c Conflict) String() string {
	what := "cannot be applied: " + c.Error
	switch c.Reason {
	case operator.EditMissing:
		what = "has no row"
	case operator.EditExists:
		what = "already has a row"
	case operator.EditDiffers:
		what = "does not have the expected value"
	}
	if c.Current != nil {
		what += fmt.Sprintf("; it is %s", c.Current)
	}
	return fmt.Sprintf("row %d: %s %s", c.Row, c.Key, what)
}

// Conflicts prints the retained conflicts of a table as JSON lines, oldest first.
func Conflicts(ctx context.Context, job *command.Job, store string) error {
	t, err := findTable(job.Plan, store)
	if err != nil {
		return err
	}
	k, err := changeplan.Connect(ctx, job)
	if err != nil {
		return err
	}
	defer k.Client.Close()
	topic := k.Plan.ConflictsTopic(t.Node)
	if err := k.Catalog.Load(ctx, topic); err != nil || k.Catalog.Known(topic) == nil {
		return err
	}
	out := json.NewEncoder(job.Out)
	return readConflicts(ctx, k, t, 0, func(c Conflict) error {
		if c.Reason == operator.EditUnchanged {
			return nil
		}
		return out.Encode(c)
	})
}

// boundsOf returns the offsets of a conflicts topic, of which only partition 0 is written, up to the high watermark.
func boundsOf(ctx context.Context, k *topics.Manager, topic string) (r topicio.Range, _ error) {
	err := client.Retry(ctx, k.Log, func() error {
		bounds, err := topicio.Bounds(ctx, k.Client, topicio.HighWatermark, topic)
		r = bounds[client.Partition(topic, 0)]
		return err
	})
	return r, err
}

// readConflicts calls use with the committed conflicts from an offset to the present end.
func readConflicts(ctx context.Context, k *topics.Manager, t table, from int64, use func(Conflict) error) error {
	topic := k.Plan.ConflictsTopic(t.Node)
	bounds, err := boundsOf(ctx, k, topic)
	if err != nil {
		return err
	}
	bounds.From = max(from, bounds.From)
	for r, err := range topicio.Scan(ctx, k.Inventory.Options, topicio.Ranges{client.Partition(topic, 0): bounds}) {
		if err != nil {
			return err
		}
		c := Conflict{Key: show(t.Codec.Key, r.Key), Time: r.Timestamp.UTC()}
		if err := json.Unmarshal(r.Value, &c.EditConflict); err != nil {
			return fmt.Errorf("topic %s, offset %d: cannot decode the record as the outcome of an edit, so it was not written by "+
				"Weir; stop any other producer of that topic: %w", topic, r.Offset, err)
		}
		if err := use(c); err != nil {
			return err
		}
	}
	return nil
}

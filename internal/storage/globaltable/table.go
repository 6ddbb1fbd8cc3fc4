package globaltable

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/store"
)

// Table is a global table and its read position. One goroutine updates it; Rows, Lag and lookups are safe for
// concurrent use.
type Table struct {
	Node *graph.Node
	flow.Global

	ctx          flow.Context
	stored       *store.Global
	extent       store.Extent
	ends         map[int32]int64 // last known end offset by partition
	changes      []store.Change  // not written yet
	changedBytes int             // of their keys and values
	dirty        bool            // rows or position have changed since the last write
	queryable    bool            // has caught up once, so interactive queries are allowed
	read         int64           // records since TakeCounts
	lag          atomic.Int64
}

// Topic describes the current state of a global table's topic.
type Topic struct {
	ID              string        // topic ID, which changes if the topic is recreated
	Starts          []int64       // log start offsets by partition
	Ends            []int64       // high watermarks, since open transactions may still commit
	Truncated       kadm.Offsets  // divergence offsets; see client.FindTruncated
	DeleteRetention time.Duration // delete.retention.ms
	LosesRows       bool          // see losesRows
}

// Open opens the global table of node n with its existing local rows. names lists the names of all nodes, and bytes is
// the size of the decoded-row cache.
func Open(db *store.DB, n *graph.Node, names []string, bytes int64) (*Table, error) {
	rows, extent, err := db.OpenGlobal(n.Topic)
	if err != nil {
		return nil, err
	}
	t := &Table{Node: n, Global: n.NewGlobal(rows, bytes), stored: rows, extent: extent, ends: map[int32]int64{}}
	t.ctx.Env = flow.NewEnv(-1, -1, nil, names, nil)
	t.ctx.Env.Language = remedy.LanguageAt(n.Where)
	return t, nil
}

// Close releases the local rows, so that the table can be opened again.
func (t *Table) Close() { t.stored.Close() }

// Begin prepares the table to catch up with topic. If the local rows are unusable, it clears them and returns the
// reason. It must be called before any lookups.
func (t *Table) Begin(topic Topic, now int64) (reason string, err error) {
	from := fmt.Sprintf("%s %s %s", topic.ID, t.Node.Key, t.Node.Value)
	if t.extent.From != "" {
		reason = t.reloadReason(topic, from, now)
	}
	if t.extent.From == "" || reason != "" {
		if err := topic.checkComplete(t.Node.Topic); err != nil { // before the local rows, which may be the last copy, are cleared
			return reason, err
		}
		t.queryable = false
		if err := t.Clear(); err != nil {
			return reason, err
		}
		t.extent = store.Extent{From: from, Next: map[int32]int64{}, Epochs: map[int32]int32{}, Whole: now}
	}
	t.dirty, t.changes, t.changedBytes = true, nil, 0
	for p, end := range topic.Ends {
		if _, ok := t.extent.Next[int32(p)]; !ok {
			t.extent.Next[int32(p)] = topic.Starts[p]
		}
		t.ends[int32(p)] = end
	}
	t.updateLag()
	return reason, nil
}

// reloadReason returns why the local rows cannot be updated incrementally, or "" if they can.
func (t *Table) reloadReason(topic Topic, from string, now int64) string {
	if t.extent.From != from {
		return "the topic was recreated or the serdes changed"
	}
	for p, next := range t.extent.Next {
		at, truncated := topic.Truncated.Lookup(t.Node.Topic, p)
		switch age := time.Duration(now-t.extent.Whole) * time.Millisecond; {
		case truncated:
			return fmt.Sprintf("partition %d was truncated: it was read to offset %d, but diverges at offset %d",
				p, next, at.At)
		case int(p) >= len(topic.Ends) || next > topic.Ends[p]:
			return fmt.Sprintf("partition %d has lost records", p)
		case next < topic.Starts[p]:
			return fmt.Sprintf("records of partition %d were deleted before they were read", p)
		case next < topic.Ends[p] && client.TombstonesAtRisk(age, topic.DeleteRetention):
			return fmt.Sprintf("the local state is %v old, so tombstones may have expired", age.Round(time.Second))
		}
	}
	return ""
}

// readTo returns the read position and leader epoch of each partition.
func (t *Table) readTo() kadm.Offsets {
	o := kadm.Offsets{}
	for p, next := range t.extent.Next {
		if epoch, ok := t.extent.Epochs[p]; ok {
			o.AddOffset(t.Node.Topic, p, next, epoch)
		}
	}
	return o
}

// Next returns the next offset to read for each partition. The caller must not modify the map.
func (t *Table) Next() map[int32]int64 { return t.extent.Next }

// A write has at most this many changes, and ends with the one that reaches this many bytes.
const batchSize, batchBytes = 2000, 2 << 20

// Take applies records from a partition whose last known end offset is end. It skips records already applied, so a
// batch can be retried after a transient error.
func (t *Table) Take(partition int32, recs []*kgo.Record, end int64) error {
	defer t.updateEnd(partition, end) // also on error, so that a blocked table shows lag
	for _, r := range recs {
		if r.Offset < t.extent.Next[partition] {
			continue
		}
		if err := t.apply(r); err != nil {
			return err
		}
		t.extent.Next[partition], t.extent.Epochs[partition], t.dirty = r.Offset+1, r.LeaderEpoch, true
		if len(t.changes) >= batchSize || t.changedBytes >= batchBytes {
			if err := t.write(); err != nil {
				return err
			}
		}
	}
	return nil
}

// updateEnd records a partition's end offset and recomputes the lag.
func (t *Table) updateEnd(partition int32, end int64) {
	t.ends[partition] = max(t.ends[partition], end, t.extent.Next[partition])
	t.updateLag()
}

func (t *Table) apply(r *kgo.Record) error {
	if r.Attrs.IsControl() { // transaction marker
		return nil
	}
	change, ok := t.Change(&t.ctx, r)
	if err := t.ctx.Err; err != nil {
		t.ctx.Err = nil
		return err
	}
	t.read++
	if ok {
		t.changes = append(t.changes, change)
		t.changedBytes += len(change.Key) + len(change.Value)
	}
	return nil
}

// refreshMillis is how often an idle table persists that it is caught up. That timestamp determines the age of the
// local state.
const refreshMillis = 600_000

// Flush makes applied records visible to tasks. Interactive queries see the table once it has caught up.
func (t *Table) Flush(now int64) error {
	err := t.flush(now)
	if err == nil && !t.queryable && t.Lag() == 0 {
		t.queryable = true
		t.Show(t.extent)
	}
	return err
}

func (t *Table) flush(now int64) error {
	if t.Lag() == 0 && (t.dirty || now-t.extent.Whole > refreshMillis) {
		t.extent.Whole, t.dirty = now, true
	}
	if !t.dirty {
		return nil
	}
	return t.write()
}

func (t *Table) write() error {
	err := t.Write(t.changes, t.extent)
	clear(t.changes)
	t.changes, t.changedBytes, t.dirty = t.changes[:0], 0, false
	if err != nil {
		return fmt.Errorf("global table %s: %w", t.Node.Name, err)
	}
	return nil
}

func (t *Table) updateLag() {
	lag := int64(0)
	for p, end := range t.ends {
		lag += max(end-t.extent.Next[p], 0)
	}
	t.lag.Store(lag)
}

// Lag returns the number of offsets between the read positions and the last known end offsets.
func (t *Table) Lag() int64 { return t.lag.Load() }

// TakeCounts returns how many records were read, and which were dropped, since it was last called.
func (t *Table) TakeCounts() (read int64, drops map[flow.DropKey]int64) {
	read, drops = t.read, t.ctx.Env.Drops
	t.read, t.ctx.Env.Drops = 0, map[flow.DropKey]int64{}
	return read, drops
}

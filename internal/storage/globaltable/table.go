// Package globaltable keeps the tables that every instance reads whole: each topic is read once, into rows that all tasks of
// the instance look up.
package globaltable

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/state"
)

// A Table is a global table, and how far its topic has been read. It is used by one goroutine; Rows and Lag may be asked
// by others, and tasks look into it at the same time.
type Table struct {
	Node *graph.Node
	flow.Global

	ctx     flow.Context
	extent  state.Extent
	ends    map[int32]int64 // where partitions end, as far as known
	changes []state.Change  // not written yet
	moved   bool            // there is something to write
	shown   bool            // others may ask for the rows: they were whole once
	read    int64           // records since TakeRead
	lag     atomic.Int64
}

// A Topic is what there is to be read.
type Topic struct {
	ID     string        // its own, which another topic of that name does not have
	Starts []int64       // by partition
	Ends   []int64       // high watermarks: what is in an open transaction now may matter
	Parted kadm.Offsets  // where the log is not what was read any more: see client.Parted
	Keeps  time.Duration // how long tombstones are there at least
}

// Open opens the table of a node, with the rows that the state directory has of it. names are those of all nodes, and
// bytes the memory for decoded rows.
func Open(db *state.DB, n *graph.Node, names []string, bytes int64) (*Table, error) {
	rows, extent, err := db.OpenGlobal(n.Topic)
	if err != nil {
		return nil, err
	}
	t := &Table{Node: n, Global: n.Share(rows, bytes), extent: extent, ends: map[int32]int64{}}
	t.ctx.Task = flow.NewTask(-1, -1, nil, names, nil)
	return t, nil
}

// Begin readies the table to be read up to where its topic ends now. If the rows that it has are of no use, it starts
// anew, and why says so. No task may look into the table yet.
func (t *Table) Begin(topic Topic, now int64) (why string, err error) {
	from := fmt.Sprintf("%s %s %s", topic.ID, t.Node.Key, t.Node.Value)
	if t.extent.From != "" {
		why = t.useless(topic, from, now)
	}
	if t.extent.From == "" || why != "" {
		t.shown = false
		if err := t.Clear(); err != nil {
			return why, err
		}
		t.extent = state.Extent{From: from, Next: map[int32]int64{}, Epochs: map[int32]int32{}, Whole: now}
	}
	if t.extent.Epochs == nil { // as earlier versions wrote it
		t.extent.Epochs = map[int32]int32{}
	}
	t.moved, t.changes = true, nil
	for p, end := range topic.Ends {
		if _, ok := t.extent.Next[int32(p)]; !ok {
			t.extent.Next[int32(p)] = topic.Starts[p]
		}
		t.ends[int32(p)] = end
	}
	t.measure()
	return why, nil
}

// useless says why rows that were read before cannot be brought up to date; it is empty if they can.
func (t *Table) useless(topic Topic, from string, now int64) string {
	if t.extent.From != from {
		return "they were read from another topic of that name, or with other serdes"
	}
	for p, next := range t.extent.Next {
		at, parted := topic.Parted.Lookup(t.Node.Topic, p)
		switch age := now - t.extent.Whole; {
		case parted:
			return fmt.Sprintf("partition %d has lost records that were read: it was read to offset %d, and has been another log since offset %d",
				p, next, at.At)
		case int(p) >= len(topic.Ends) || next > topic.Ends[p]:
			return fmt.Sprintf("partition %d has lost records", p)
		case next < topic.Starts[p]:
			return fmt.Sprintf("records of partition %d were deleted before they were read", p)
		case next < topic.Ends[p] && age > topic.Keeps.Milliseconds()/2:
			return fmt.Sprintf("they are %v old, and tombstones may have gone since", (time.Duration(age) * time.Millisecond).Round(time.Second))
		}
	}
	return ""
}

// readTo is how far the topic was read.
func (t *Table) readTo() kadm.Offsets {
	o := kadm.Offsets{}
	for p, next := range t.extent.Next {
		if epoch, ok := t.extent.Epochs[p]; ok {
			o.AddOffset(t.Node.Topic, p, next, epoch)
		}
	}
	return o
}

// Next is the offset of the next record to read, by partition. It must not be changed.
func (t *Table) Next() map[int32]int64 { return t.extent.Next }

// writeChanges is how many changes are written at a time.
const writeChanges = 2000

// Take takes records of a partition. Those that it has are ignored: after an error that passes, it may be given the same again.
// end is where the partition ends, as far as known.
func (t *Table) Take(partition int32, recs []*kgo.Record, end int64) error {
	defer t.reached(partition, end) // also after an error: a table that waits is not whole
	for _, r := range recs {
		if r.Offset < t.extent.Next[partition] {
			continue
		}
		if err := t.take(r); err != nil {
			return err
		}
		t.extent.Next[partition], t.extent.Epochs[partition], t.moved = r.Offset+1, r.LeaderEpoch, true
		if len(t.changes) >= writeChanges {
			if err := t.write(); err != nil {
				return err
			}
		}
	}
	return nil
}

// reached notes how far a partition was read, and where it ends.
func (t *Table) reached(partition int32, end int64) {
	t.ends[partition] = max(t.ends[partition], end, t.extent.Next[partition])
	t.measure()
}

func (t *Table) take(r *kgo.Record) error {
	if r.Attrs.IsControl() { // the end of somebody's transaction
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
	}
	return nil
}

// renew is how often it is noted that there is nothing to read, ms: rows are as old as that note.
const renew = 600_000

// Flush lets tasks see what was taken. Who asks for state sees the table once it is whole.
func (t *Table) Flush(now int64) error {
	err := t.flush(now)
	if err == nil && !t.shown && t.Lag() == 0 {
		t.shown = true
		t.Show(t.extent)
	}
	return err
}

func (t *Table) flush(now int64) error {
	if t.Lag() == 0 && (t.moved || now-t.extent.Whole > renew) {
		t.extent.Whole, t.moved = now, true
	}
	if !t.moved {
		return nil
	}
	return t.write()
}

func (t *Table) write() error {
	err := t.Write(t.changes, t.extent)
	clear(t.changes)
	t.changes, t.moved = t.changes[:0], false
	if err != nil {
		return fmt.Errorf("global table %s: %w", t.Node.Name, err)
	}
	return nil
}

func (t *Table) measure() {
	lag := int64(0)
	for p, end := range t.ends {
		lag += max(end-t.extent.Next[p], 0)
	}
	t.lag.Store(lag)
}

// Lag is how many offsets there are still to read, as far as known.
func (t *Table) Lag() int64 { return t.lag.Load() }

// TakeCounts returns how many records were read, and which were dropped, since it was last called.
func (t *Table) TakeCounts() (read int64, drops map[flow.DropKey]int64) {
	read, drops = t.read, t.ctx.Task.Drops
	t.read, t.ctx.Task.Drops = 0, map[flow.DropKey]int64{}
	return read, drops
}

package rows

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/data/varint"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/serde"
)

// A taskRow is the best candidate so far for a row that every new task gets. There is one per schedule or sequence number store.
type taskRow struct {
	Record
	rank int64 // the highest wins
}

func (c *Converter) keepPerTask(name string, rec Record, rank int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	// Ties are broken by content, so that the result does not depend on the order of partitions.
	if best, ok := c.perTask[name]; !ok || rank > best.rank || rank == best.rank && bytes.Compare(rec.Value, best.Value) < 0 {
		c.perTask[name] = taskRow{Record{Key: bytes.Clone(rec.Key), Value: bytes.Clone(rec.Value), Time: rec.Time}, rank}
	}
}

// keepEarliestSchedule selects the next firing time of a schedule in merged tasks.
func (c *Converter) keepEarliestSchedule(rec Record) error {
	r, err := parseRow(rec.Value)
	if err != nil {
		return err
	}
	at, _, err := parseTimer(r.payload)
	if err == nil {
		c.keepPerTask(string(rec.Key), rec, ^at)
	}
	return err
}

// parseTimer returns the firing time and the period of a timer or schedule, in milliseconds.
func parseTimer(payload []byte) (at, period int64, err error) {
	d := varint.Reader{Rest: payload}
	if at, period = d.Varint(), int64(d.Uvarint()); d.Err != nil {
		return 0, 0, errMalformedValue
	}
	return at, period, nil
}

// keepHighestNumber selects the sequence number from which all tasks of a foreign-key join continue. Every new left task then
// numbers its messages above all saved results, and above what any result task has seen.
func (c *Converter) keepHighestNumber(rec Record) error {
	r, err := parseRow(rec.Value)
	if err != nil {
		return err
	}
	number, err := serde.Int64.Decode(r.payload)
	if err == nil {
		c.keepPerTask("", rec, number)
	}
	return err
}

func (c *Converter) leftTasks() int32 {
	return c.restore.partitions(c.restore.Plan.Nodes[c.node.Rows.ForeignJoin.Sent])
}

func (c *Converter) emitPerTask(emit func(Record) error) error {
	for _, name := range slices.Sorted(maps.Keys(c.perTask)) {
		rec := c.perTask[name].Record
		keys := [][]byte{rec.Key}
		if c.node.Rows.Keys == graph.SeenKeys {
			keys = nil
			for left := range c.leftTasks() {
				keys = append(keys, binary.BigEndian.AppendUint32(nil, uint32(left)))
			}
		}
		for rec.Partition = range c.to {
			for _, rec.Key = range keys {
				if err := emit(rec); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// renumberSubscriber makes a subscription name the new task of its left row. A result task recognizes responses for a deleted row by
// the numbers that it has seen from that task.
func (c *Converter) renumberSubscriber(k rowKey, value []byte) ([]byte, error) {
	r, err := parseRow(value)
	if err != nil {
		return nil, err
	}
	d := varint.Reader{Rest: r.payload}
	skipSubscriberHead(&d)
	d.Byte()
	before := consumed(value, d.Rest)
	if d.Varint(); d.Err != nil {
		return nil, errMalformedValue
	}
	task, err := c.left(k.entry, c.leftTasks())
	return append(binary.AppendVarint(before, int64(task)), d.Rest...), err
}

package streamtest

import (
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/storage/globaltable"
)

// openGlobals opens the global tables at their stored offsets and reads their topics to the end.
func (d *Driver) openGlobals() error {
	if d.globals != nil {
		return nil // already open
	}
	bytes := int64(stateMemory)
	if d.opts.cache >= 0 {
		bytes = d.opts.cache
	}
	for _, n := range d.plan.Globals {
		t, err := globaltable.Open(d.db, n, d.plan.Names, bytes)
		if err != nil {
			return err
		}
		d.globals = append(d.globals, t)
		log, err := d.broker.topic(n.Topic)
		if err != nil {
			return err
		}
		topic := globaltable.Topic{ID: strconv.Quote(n.Topic), DeleteRetention: 24 * time.Hour}
		for _, p := range log.partitions {
			topic.Starts, topic.Ends = append(topic.Starts, p.start), append(topic.Ends, p.end())
		}
		if _, err := t.Begin(topic, d.now); err != nil {
			return err
		}
	}
	_, err := d.readGlobals()
	return err
}

// readGlobals brings the global tables up to date, and reports whether there was anything new.
func (d *Driver) readGlobals() (bool, error) {
	sum := int64(0)
	for _, t := range d.globals {
		for p, next := range t.Next() {
			at, log := topicPartition{t.Node.Topic, p}, d.broker.log(t.Node.Topic, p)
			for _, r := range log.read(next) {
				if err := t.Take(p, []*kgo.Record{r}, log.lastStableOffset()); err != nil {
					return false, err
				}
				read, drops := t.TakeCounts()
				if sum += read; r.Offset >= d.counted[at] { // lower offsets are replays after a crash
					d.counted[at] = r.Offset + 1
					d.count(drops)
				}
			}
		}
		if err := t.Flush(d.now); err != nil {
			return false, err
		}
	}
	return sum > 0, nil
}

// globalsByNode returns the value for task.Config.Globals.
func (d *Driver) globalsByNode() map[int]flow.Global {
	all := map[int]flow.Global{}
	for _, t := range d.globals {
		all[t.Node.ID] = t.Global
	}
	return all
}

// rowsOfGlobal calls f for each row of the named global table until f returns false. It reports whether the table
// exists and whether iteration should continue.
func (d *Driver) rowsOfGlobal(name string, f func(key, value any) bool) (found, more bool) {
	d.t.Helper()
	more = true
	for _, t := range d.globals {
		if t.Node.Name != name {
			continue
		}
		found = true
		err := t.Each(func(key, value any) bool {
			more = f(key, value)
			return more
		})
		if err != nil {
			d.t.Fatalf("streamtest: cannot read global table %s: %v", name, err)
		}
	}
	return found, more
}

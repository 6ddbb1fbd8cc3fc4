package restore

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/state"
)

// take writes what was fetched, and returns how many jobs are not done.
func (r *Restorer) take(fetches kgo.Fetches, byTopic map[string]*job) (open int, err error) {
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		j := byTopic[p.Topic] // nil for what the client says of itself, as that its context has ended
		if err == nil && j != nil {
			err = r.takeFrom(j, p.Records)
		}
	})
	for _, j := range byTopic {
		if err == nil && (len(j.changes) > 0 || j.next >= j.end) {
			err = r.write(j)
		}
		if j.next < j.end {
			open++
		}
	}
	return open, err
}

func (r *Restorer) takeFrom(j *job, recs []*kgo.Record) error {
	from := j.next
	records, bytes, err := r.apply(j, recs)
	r.Progress.Remaining.Add(from - j.next)
	r.Progress.Records.Add(records)
	if r.Progress.Replayed != nil {
		r.Progress.Replayed(j.Part.Name(), records)
	}
	r.Progress.Bytes.Add(bytes)
	return err
}

// apply collects changes, and returns how many there were.
func (r *Restorer) apply(j *job, recs []*kgo.Record) (records, bytes int64, err error) {
	for _, rec := range recs {
		if j.next >= j.end {
			return records, bytes, nil
		}
		if rec.Offset < j.next { // it was fetched for a job before this one
			continue
		}
		// What is past the end may be all that is seen of a tail that holds
		// nothing but an aborted transaction: its marker.
		j.next = min(rec.Offset+1, j.end)
		if rec.Offset < j.end {
			j.seen(rec.Offset, rec.ProducerID, rec.ProducerEpoch)
		}
		if rec.Attrs.IsControl() || rec.Offset >= j.end {
			continue
		}
		records, bytes = records+1, bytes+int64(len(rec.Key)+len(rec.Value))
		if err := r.add(j, rec); err != nil {
			return records, bytes, err
		}
		rec.Recycle() // key and value are not used again by others
	}
	return records, bytes, nil
}

// add collects a change, and writes what was collected when that is enough.
func (r *Restorer) add(j *job, rec *kgo.Record) error {
	full := false
	if j.bulk != nil {
		j.bulk.Add(rec.Key, rec.Value)
		full = j.bulk.Full()
	} else {
		j.changes = append(j.changes, state.Change{Key: string(rec.Key), Value: rec.Value})
		full = len(j.changes) >= BatchChanges
	}
	if full {
		return r.write(j)
	}
	return nil
}

// write writes what was collected. Short of the end, the rows are as old as
// they were: a restore that is broken off must not make them look fresh, since
// tombstones that it has not come to yet may be gone by the next.
func (r *Restorer) write(j *job) error {
	pos := state.Position{Offset: j.next, Wall: j.wall}
	if j.next >= j.end {
		pos.Wall = j.asked
	}
	if j.bulk != nil {
		return j.bulk.Ingest(pos)
	}
	err := j.Part.Restore(j.changes, pos, j.Sessions)
	clear(j.changes)
	j.changes = j.changes[:0]
	return err
}

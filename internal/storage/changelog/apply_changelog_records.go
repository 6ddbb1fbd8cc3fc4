package changelog

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/store"
)

// applyFetched writes the fetched records of a job, unless it is complete.
func (r *Restorer) applyFetched(j *job, fetched kgo.FetchTopicPartition) error {
	if err := partitionError(fetched.Topic, fetched.Partition, fetched.Err); err != nil || j.next >= j.end {
		return err
	}
	if err := r.applyAndCount(j, fetched.Records); err != nil {
		return err
	}
	if len(j.changes) > 0 || j.next >= j.end {
		return r.write(j)
	}
	return nil
}

func (r *Restorer) applyAndCount(j *job, recs []*kgo.Record) error {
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

// apply buffers the changes in recs and returns their count and size.
func (r *Restorer) apply(j *job, recs []*kgo.Record) (records, bytes int64, err error) {
	for _, rec := range recs {
		if j.next >= j.end {
			return records, bytes, nil
		}
		if rec.Offset < j.next { // fetched for an earlier job
			continue
		}
		// If the log ends in an aborted transaction, the next visible record may be its marker, beyond j.end.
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
		rec.Recycle() // recycling does not reuse the key and value bytes
	}
	return records, bytes, nil
}

// add buffers a change and writes the buffer when it is full.
func (r *Restorer) add(j *job, rec *kgo.Record) error {
	full := false
	if j.bulk != nil {
		j.bulk.AddAt(rec.Offset, rec.Key, rec.Value)
		full = j.bulk.Full()
	} else {
		j.changes = append(j.changes, store.Change{Key: string(rec.Key), Value: rec.Value, Offset: rec.Offset})
		full = len(j.changes) >= BatchChanges
	}
	if full {
		return r.write(j)
	}
	return nil
}

// write persists the buffered changes. The position's timestamp advances only at the end of the log: an interrupted
// restoration must not look fresh, because unread tombstones may expire before the next attempt.
func (r *Restorer) write(j *job) error {
	pos := store.Position{Offset: j.next, Wall: j.wall}
	if j.next >= j.end {
		pos.Wall = j.endWall
	}
	if j.bulk != nil {
		return j.bulk.Ingest(pos)
	}
	err := j.Part.Restore(j.changes, pos, j.Sessions)
	clear(j.changes)
	j.changes = j.changes[:0]
	return err
}

package restore

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/state"
)

// ErrLost is returned when a changelog lost its tail while it was read: the next Restore begins anew.
var ErrLost = errors.New("it lost records meanwhile")

// dropLost clears local rows if the changelog has lost records that they came from: nothing would replace those rows.
func (r *Restorer) dropLost(ctx context.Context, s Store, start, end int64) error {
	pos, ok, err := s.Part.Position()
	if err != nil || !ok || pos.Log != s.Log {
		return err
	}
	if lost, err := r.lost(ctx, s, start, end); err != nil || !lost {
		return err
	}
	r.Log.Error("a changelog has lost records that local state came from: the state is rebuilt from what the changelog holds now",
		"topic", s.Topic, "partition", s.Part.Number(), "store", s.Part.Name(), "position", pos.Offset, "log_end", end)
	r.Progress.Rebuilt.Add(1)
	if r.Progress.Lost != nil {
		r.Progress.Lost(s.Topic)
	}
	return s.Part.Clear()
}

// lost reports whether the changelog has lost records that local rows came from: it ends before the last of them, or
// another record has its place.
func (r *Restorer) lost(ctx context.Context, s Store, start, end int64) (bool, error) {
	m, err := s.Part.Mark()
	if err != nil || m.Next == 0 || m.Producer < 0 || m.Next <= start {
		return false, err
	}
	if m.Next > end {
		return true, nil
	}
	first, err := r.batchAt(ctx, s, m.Next-1)
	if err != nil {
		return false, fmt.Errorf("changelog %s, partition %d, offset %d: cannot read who wrote it: %w", s.Topic, s.Part.Number(), m.Next-1, err)
	}
	// A record that was compacted away tells nothing: a newer one of its key is there.
	return first.covers(m.Next-1) && (first.producer != m.Producer || first.epoch != m.Epoch), nil
}

// batchAt fetches the header of the batch that an offset belongs to, or that follows it.
func (r *Restorer) batchAt(ctx context.Context, s Store, offset int64) (header, error) {
	details, err := r.Admin.ListTopics(ctx, s.Topic)
	if err != nil {
		return header{}, err
	}
	detail := details[s.Topic]
	p, ok := detail.Partitions[s.Part.Number()]
	switch {
	case detail.Err != nil:
		return header{}, detail.Err
	case !ok:
		return header{}, kerr.UnknownTopicOrPartition
	case p.Err != nil || p.Leader < 0:
		return header{}, kerr.LeaderNotAvailable
	}
	req := fetchOne(s, detail, offset)
	resp, err := req.RequestWith(ctx, r.Client.Broker(int(p.Leader)))
	if err != nil {
		return header{}, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return header{}, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return header{}, kerr.UnknownTopicOrPartition
	}
	got := resp.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(got.ErrorCode); err != nil {
		return header{}, err
	}
	return readHeader(got.RecordBatches), nil
}

// fetchOne asks for the one batch, however large, that brokers send where less is asked for.
func fetchOne(s Store, detail kadm.TopicDetail, offset int64) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = 0, 0, 1
	req.SessionEpoch = -1 // no session
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = s.Part.Number(), offset, 1
	t := kmsg.NewFetchRequestTopic()
	t.Topic, t.TopicID = s.Topic, detail.ID
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	return req
}

// A header is what a batch of records says of itself.
type header struct {
	first, last int64
	producer    int64
	epoch       int16
	control     bool // it holds a transaction marker
}

func (h header) covers(offset int64) bool { return h.first <= offset && offset <= h.last }

// readHeader reads the header of the first batch. Where there is none, it covers nothing.
func readHeader(b []byte) header {
	const size, lastDelta, producer = 61, 23, 43 // as the format of batches, version 2, has them
	const attributes, controlBit = 21, 0x20
	if len(b) < size {
		return header{first: 0, last: -1}
	}
	first := int64(binary.BigEndian.Uint64(b))
	return header{
		first: first, last: first + int64(binary.BigEndian.Uint32(b[lastDelta:])),
		producer: int64(binary.BigEndian.Uint64(b[producer:])), epoch: int16(binary.BigEndian.Uint16(b[producer+8:])),
		control: binary.BigEndian.Uint16(b[attributes:])&controlBit != 0,
	}
}

// seen notes the last record that a job has come to.
func (j *job) seen(offset, producer int64, epoch int16) {
	j.Part.Reach(state.Mark{Next: offset + 1, Producer: producer, Epoch: epoch})
}

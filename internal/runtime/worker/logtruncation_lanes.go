package worker

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/repartition"
)

// The reader of an ordered topic has read beyond its committed offset. When it opens, it reads that range again before it processes
// anything, and skips the records of low rank in it. After a truncation of the range, it would wait for records that no longer exist,
// and skip their replacements.

// readEnd returns how far an input had been read at a commit.
func readEnd(at checkpoint.Offset) kgo.EpochOffset {
	p, _ := repartition.ParsePosition(at.Meta.Order) // the task reports a corrupt position
	if p.Read > at.Offset {
		return kgo.EpochOffset{Offset: p.Read, Epoch: p.ReadEpoch}
	}
	return kgo.EpochOffset{Offset: at.Offset, Epoch: at.Epoch}
}

// shortenReread ends the range at the divergence offset or, if that is unknown, no later than the end of the log.
func (s *startOffsets) shortenReread(at *checkpoint.Offset, from kadm.Offset, end int64) {
	p, _ := repartition.ParsePosition(at.Meta.Order) // readEnd has parsed it
	if from.At < 0 {
		from.At = min(p.Read, end)
	}
	s.cfg.Log.Error("log truncation removed records that were read ahead of the committed offset; "+
		"those that were not yet processed are lost, and processing continues; "+preventTruncation,
		"topic", at.Topic, "partition", at.Partition, "committed", at.Offset, "read", p.Read, "going_on_at", from.At, "log_end", end)
	p.Read, p.ReadEpoch = from.At, from.LeaderEpoch
	at.Meta.Order = p.Encode()
}

// rereads detects a truncation while a task reads the range again. The client does not, if it has not yet reached the divergence offset.
//
// It belongs to the worker goroutine.
type rereads struct {
	ends     map[input]kgo.EpochOffset
	reported map[input]kgo.EpochOffset // keeps a worker from restarting forever if the brokers cannot confirm the truncation
}

func newRereads() rereads {
	return rereads{ends: map[input]kgo.EpochOffset{}, reported: map[input]kgo.EpochOffset{}}
}

// begin records where an input starts.
func (r rereads) begin(at checkpoint.Offset) {
	in, end := input{at.Topic, at.Partition}, readEnd(at)
	delete(r.ends, in)
	if end.Offset > at.Offset && end.Epoch >= 0 && end != r.reported[in] {
		r.ends[in] = end
	}
}

// check requests a new session, like handleDataLoss, if a record within a range was written by a later leader than its end.
func (r rereads) check(fetches kgo.Fetches) (err error) {
	if len(r.ends) == 0 {
		return nil
	}
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		in := input{p.Topic, p.Partition}
		end := r.ends[in]
		for _, record := range p.Records {
			if record.Offset >= end.Offset {
				delete(r.ends, in)
				return
			}
			if record.LeaderEpoch > end.Epoch {
				r.reported[in] = end
				err = &rebuildError{fmt.Errorf("topic %s, partition %d: log truncation has replaced offset %d with another record after a leader "+
					"change, so the input is read again", p.Topic, p.Partition, record.Offset)}
				return
			}
		}
	})
	return err
}

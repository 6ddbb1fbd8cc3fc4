package cdc

import (
	"bytes"
	"context"
	"fmt"
	"iter"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/runtime/ingest"
	"github.com/weirstream/weir/stream"
)

// A sweep reads all records before it deletes a key. It fails at one which shows that it would delete rows that still exist.

// sweepEvidence checks the records of one sweep, which come in offset order per partition.
type sweepEvidence struct {
	isDebezium bool
	latest     map[int32]lsn // by partition
}

// checking returns records that end with the first error of check.
func (e sweepEvidence) checking(records ingest.Records) ingest.Records {
	return func(ctx context.Context) iter.Seq2[*kgo.Record, error] {
		return func(yield func(*kgo.Record, error) bool) {
			for r, err := range records(ctx) {
				if err == nil {
					err = e.check(r)
				}
				if !yield(r, err) || err != nil {
					return
				}
			}
		}
	}
}

// check relies on one source writing a topic in the order of its log. The logs of two servers are unrelated.
func (e sweepEvidence) check(r *kgo.Record) error {
	if e.isDebezium && r.Value != nil && bytes.HasPrefix(r.Key, []byte(`{"schema":{`)) {
		return fmt.Errorf("the key at offset %d of partition %d has a schema, so readers would take its deletion for that of the same key "+
			"without one; map the table to a new topic", r.Offset, r.Partition)
	}
	headers := stream.Headers(r.Headers)
	text := headers.Get(LSNHeader)
	if text == nil || headers.Get(flow.HeaderOrigin) != nil { // a redriven record has the header of its original
		return nil
	}
	at, err := parseLSN(string(text))
	if err == nil && at < e.latest[r.Partition] {
		return fmt.Errorf("the topic also has the rows of another source, because %s decreases at offset %d of partition %d; "+
			"map the table to a new topic, which no other source writes", LSNHeader, r.Offset, r.Partition)
	}
	e.latest[r.Partition] = max(at, e.latest[r.Partition])
	return nil
}

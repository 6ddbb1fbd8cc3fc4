package cdc

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/runtime/ingest"
	"github.com/weirstream/weir/stream"
)

// A sweep reads all records before it deletes a key. It fails at one which shows that it would delete rows that still exist.

// sweepEvidence checks the records of one sweep, which come in offset order per partition.
type sweepEvidence struct {
	keyStarts [][]byte      // in Debezium's format, what precedes the first value in the keys of each table
	latest    map[int32]lsn // by partition
}

func (f *tablesFeed) newSweepEvidence(topic string) sweepEvidence {
	e := sweepEvidence{latest: map[int32]lsn{}}
	for _, t := range f.repairs[topic].tables {
		if fields := f.pos.Tables[t.OID].KeyFields; f.debezium != nil && len(fields) > 0 {
			e.keyStarts = append(e.keyStarts, appendJacksonString([]byte("{"), []byte(fields[0])))
		}
	}
	e.keyStarts = slices.CompactFunc(e.keyStarts, bytes.Equal)
	return e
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
	beginsKey := func(start []byte) bool { return bytes.HasPrefix(r.Key, start) }
	if len(e.keyStarts) > 0 && r.Key != nil && r.Value != nil && !slices.ContainsFunc(e.keyStarts, beginsKey) {
		return fmt.Errorf("the key at offset %d of partition %d has a schema or another column name, and readers would take its deletion "+
			"for that of the present key with the same value; map the table to a new topic", r.Offset, r.Partition)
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

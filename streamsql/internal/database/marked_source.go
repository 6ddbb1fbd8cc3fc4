package database

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/postgres/cdc"
	"github.com/weirstream/weir/stream"
)

type laggingSource interface {
	stream.Source
	stream.LagReporter
}

// WithTransactionMarks returns a capture whose changes have a tablehooks.Mark, by which serial views keep each transaction whole.
func WithTransactionMarks(c tablehooks.Capture) tablehooks.Capture {
	source := c.Source
	c.Source = func(app string) any { return markedSource{source(app).(laggingSource)} }
	return c
}

type markedSource struct{ laggingSource }

// Next marks each piece of a transaction that is too large for one batch as a whole one.
func (s markedSource) Next(ctx context.Context) ([]*kgo.Record, []byte, error) {
	records, position, err := s.laggingSource.Next(ctx)
	for rest := records; len(rest) > 0; {
		commit := commitOf(rest[0])
		n := slices.IndexFunc(rest, func(r *kgo.Record) bool { return !bytes.Equal(commitOf(r), commit) })
		if n < 0 {
			n = len(rest)
		}
		if commit != nil {
			mark(rest[:n], commit)
		}
		rest = rest[n:]
	}
	return records, position, err
}

// commitOf returns the position of a change's commit as text, or nil for a copied row.
func commitOf(r *kgo.Record) (lsn []byte) {
	for _, h := range r.Headers {
		switch {
		case h.Key == cdc.OperationHeader && string(h.Value) == "snapshot":
			return nil
		case h.Key == cdc.LSNHeader:
			lsn = h.Value
		}
	}
	return lsn
}

// mark adds the marks to the changes of one transaction.
func mark(changes []*kgo.Record, commit []byte) {
	var high, low uint64
	if _, err := fmt.Sscanf(string(commit), "%X/%X", &high, &low); err != nil {
		return
	}
	var topics []string
	last := map[string]*kgo.Record{}
	for _, r := range changes {
		if last[r.Topic] == nil && len(changes) > 1 {
			topics = append(topics, r.Topic)
		}
		last[r.Topic] = r
	}
	inner, final := tablehooks.NewMark(high<<32|low, false, topics), tablehooks.NewMark(high<<32|low, true, topics)
	for _, r := range changes {
		header := kgo.RecordHeader{Key: tablehooks.TransactionHeader, Value: inner}
		if last[r.Topic] == r {
			header.Value = final
		}
		r.Headers = append(slices.Clip(r.Headers), header)
	}
}

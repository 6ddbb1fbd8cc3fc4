package database

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A RowReader visits the same records at each call, with offsets from 1 on.
type RowReader func(visit func(*kgo.Record) error) error

// Replace makes count rows the only ones in the database, in one transaction. The log must have an ID of its own, whose position then shows
// how far an interrupted call has come.
//
// If the database rejects a row that the error policy may skip, one transaction deletes the obsolete rows, and the others follow as usual.
func (l *SavedLog) Replace(ctx context.Context, rows RowReader, count int64) error {
	if l.position < 0 {
		err := l.replace(ctx, rows, tablehooks.Replacement[*kgo.Record]{Position: count})
		if !isRejection(err) || l.writer.Node.Policy.Action == flow.Stop {
			return err
		}
		if err := l.replace(ctx, rows, tablehooks.Replacement[*kgo.Record]{OnlyDelete: true}); err != nil {
			return err
		}
	}
	if err := rows(func(r *kgo.Record) error { return l.Add(ctx, r) }); err != nil {
		return err
	}
	return l.Flush(ctx)
}

// replace tells an unreadable file, for which waiting does not help, from a failure of the database.
func (l *SavedLog) replace(ctx context.Context, rows RowReader, r tablehooks.Replacement[*kgo.Record]) error {
	var batchesErr, writeErr error
	r.Batches = func(write func([]*kgo.Record) error) error {
		batchesErr = rows.batches(func(batch []*kgo.Record) error {
			writeErr = write(batch)
			return writeErr
		})
		return batchesErr
	}
	err := l.writer.Claim.Replace(ctx, r)
	if batchesErr != nil && writeErr == nil {
		return batchesErr
	}
	return classify(err)
}

func (rows RowReader) batches(visit func([]*kgo.Record) error) error {
	var batch []*kgo.Record
	bytes := 0
	err := rows(func(r *kgo.Record) error {
		batch, bytes = append(batch, r), bytes+len(r.Key)+len(r.Value)
		if len(batch) < defaultBatchSize && bytes < savedBatchBytes {
			return nil
		}
		full := batch
		batch, bytes = nil, 0
		return visit(full)
	})
	if err != nil || len(batch) == 0 {
		return err
	}
	return visit(batch)
}

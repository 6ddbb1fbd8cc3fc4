package cdc

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"
)

// finish stores the batch's sequence numbers in the position, so that a successor can delete the events after a crash.
func (f *outboxFeed) finish(ctx context.Context) error {
	events, state := f.events[:len(f.batch.records)], f.pos.Outbox
	seqs := make([]int64, len(events))
	state.Newest = time.Time{}
	for i, e := range events {
		seqs[i] = e.seq
		if e.createdAt.After(state.Newest) && e.createdAt.Year() <= 9999 { // JSON has no later years
			state.Newest = e.createdAt.UTC()
		}
	}
	state.Seqs = encodeSeqs(seqs)
	if len(events) == 0 || events[0].xid == 0 {
		return nil
	}
	// DELETE would miss the events of a transaction that is not visible.
	return f.awaitVisible(ctx, func(now visibility) bool {
		return !slices.ContainsFunc(events, func(e batchedEvent) bool { return !now.seesLogged(e.xid) })
	})
}

func (f *outboxFeed) ack(ctx context.Context) error {
	if len(f.pos.Outbox.Seqs) == 0 {
		return nil
	}
	return f.prune(ctx, nil)
}

// prune deletes the events of the position's last batch. After a restart, it gets the time of the newest one: if the database was
// restored in the meantime, later events can have the same sequence numbers.
func (f *outboxFeed) prune(ctx context.Context, notAfter *time.Time) error {
	seqs, err := decodeSeqs(f.pos.Outbox.Seqs)
	if err != nil {
		return err
	}
	// The subquery hides the array from the planner, which would otherwise estimate the selectivity of each element.
	const inBatch = " FROM weir_outbox WHERE seq = ANY((SELECT $1::bigint[])::bigint[]) AND (created_at > $2) IS NOT TRUE"
	deleted, err := f.conn.Exec(ctx, "DELETE"+inBatch, seqs, notAfter)
	if hasCode(err, insufficientPrivilege) {
		return stop("%w; the user needs SELECT and DELETE on weir_outbox, and BYPASSRLS if it has row-level security", err)
	}
	var left bool
	if err == nil && deleted.RowsAffected() < int64(len(seqs)) {
		err = f.conn.QueryRow(ctx, "SELECT EXISTS (SELECT"+inBatch+")", seqs, notAfter).Scan(&left)
	}
	if err == nil && left {
		err = errors.New("a trigger or rule makes DELETE skip rows, so publishing is paused; remove it (to keep published events, " +
			"copy them to another table in an AFTER DELETE trigger)")
	}
	if err != nil {
		return fmt.Errorf("delete published events from weir_outbox: %w", err)
	}
	return nil
}

// encodeSeqs sorts seqs and encodes each run of consecutive numbers as its distance from the previous run and its length.
func encodeSeqs(seqs []int64) (data []byte) {
	slices.Sort(seqs)
	var end int64
	for len(seqs) > 0 {
		n := 1
		for n < len(seqs) && seqs[n] == seqs[0]+int64(n) {
			n++
		}
		data = binary.AppendUvarint(binary.AppendUvarint(data, uint64(seqs[0]-end)), uint64(n))
		end, seqs = seqs[0]+int64(n), seqs[n:]
	}
	return data
}

func decodeSeqs(data []byte) ([]int64, error) {
	seqs := []int64{}
	for next := int64(0); len(data) > 0; {
		distance, i := binary.Uvarint(data)
		n, j := binary.Uvarint(data[max(i, 0):])
		if i <= 0 || j <= 0 || n > uint64(2*maxBatchRecords-len(seqs)) {
			return nil, stop("the position in Kafka has a corrupt list of events; start with a new Config.ID")
		}
		next, data = next+int64(distance), data[i+j:]
		for range n {
			seqs, next = append(seqs, next), next+1
		}
	}
	return seqs, nil
}

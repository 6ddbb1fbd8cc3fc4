package main

import (
	"context"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/test/kit/proc"
)

// repairSchema replaces the table by one with %[1]d rows, of which every tenth is in the partition "expired".
const repairSchema = `
ALTER TABLE orders RENAME TO model;
CREATE TABLE orders (LIKE model INCLUDING ALL) PARTITION BY RANGE (id);
CREATE TABLE expired PARTITION OF orders FOR VALUES FROM (0) TO (%[1]d / 10);
CREATE TABLE kept PARTITION OF orders DEFAULT;
ALTER TABLE expired REPLICA IDENTITY FULL; ALTER TABLE kept REPLICA IDENTITY FULL;
ALTER PUBLICATION pub SET TABLE orders;
INSERT INTO orders SELECT g, 'customer-' || g %% 10007, 'placed', g %% 99991 / 100.0, g %% 9 + 1, md5(g::text) || md5((-g)::text), now()
	FROM generate_series(0, %[1]d - 1) g`

// repairResult holds the measurements of one repair. Its times begin at its first record, and so omit the wait for a check of the catalog.
type repairResult struct {
	Rows    int     `json:"rows"`
	Deleted int     `json:"deleted"`
	CopyS   float64 `json:"copy_s"`
	TotalS  float64 `json:"total_s"` // until the last tombstone

	FirstCopyPeakMiB float64 `json:"first_copy_peak_mib"` // the reader's resident memory
	PeakMiB          float64 `json:"peak_mib"`
}

// measureRepair drops a partition of a table that Weir has copied, and measures how the topic loses its rows.
func (r *run) measureRepair(ctx context.Context, rows int) (m repairResult, _ error) {
	if _, err := r.conn.Exec(ctx, fmt.Sprintf(repairSchema, rows)); err != nil {
		return m, err
	}
	out, err := startWeir(ctx, r)
	if err != nil {
		return m, err
	}
	if err := out.await(ctx, rows); err != nil {
		return m, err
	}
	firstPeak, err := proc.PeakMiB(r.reader.Pid())
	if err != nil {
		return m, err
	}
	if _, err := r.conn.Exec(ctx, "DROP TABLE expired"); err != nil {
		return m, err
	}
	deleted := rows / 10
	var times []time.Time
	for _, records := range []int{rows + 1, 2*rows - deleted, 2 * rows} {
		if err := out.await(ctx, records); err != nil {
			return m, err
		}
		times = append(times, time.Now())
	}
	peak, err := proc.PeakMiB(r.reader.Pid())
	if err != nil {
		return m, err
	}
	return repairResult{
		Rows: rows, Deleted: deleted, CopyS: times[1].Sub(times[0]).Seconds(), TotalS: times[2].Sub(times[0]).Seconds(),
		FirstCopyPeakMiB: float64(firstPeak), PeakMiB: float64(peak),
	}, r.verify(ctx, out, 2*rows)
}

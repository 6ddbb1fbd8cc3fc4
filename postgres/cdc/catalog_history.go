package cdc

import (
	"context"
	"encoding/json"
	"fmt"
)

// A statement can replace the catalog rows that would show an earlier one. No query returns the deleted rows, but the server keeps them
// and their index entries until the slot has passed them, because decoding needs them. Their number shows how many statements there were.

// deletedRows counts the deleted rows of a catalog that match a condition on an index. A bitmap index scan reports the number of entries
// before the visibility of their rows is checked.
func (f *tablesFeed) deletedRows(ctx context.Context, catalog, condition string) (count int, ok bool) {
	text, err := f.probe(ctx, "SET LOCAL enable_seqscan = off; SET LOCAL enable_indexscan = off; SET LOCAL enable_bitmapscan = on; "+
		"EXPLAIN (ANALYZE, FORMAT JSON) SELECT ctid FROM "+catalog+" WHERE "+condition)
	type node struct {
		Rows  float64 `json:"Actual Rows"`
		Plans []node
	}
	var result [1]struct{ Plan node }
	if err != nil || json.Unmarshal([]byte(text), &result) != nil || len(result[0].Plan.Plans) != 1 {
		return 0, false
	}
	heap := result[0].Plan
	return int(heap.Plans[0].Rows - heap.Rows), true
}

// rewriteTrace matches the row type of the temporary table that each rewrite of a table creates and drops, except for TRUNCATE.
func rewriteTrace(oid uint32) string { return fmt.Sprintf("typname = 'pg_temp_%d'", oid) }

// discardTraces removes the index entries that no slot needs, as any plain index scan does, including that of the next rewrite.
func (f *tablesFeed) discardTraces(ctx context.Context, oid uint32) {
	_, _ = f.probe(ctx, "SET LOCAL enable_seqscan = off; SET LOCAL enable_bitmapscan = off; SELECT oid FROM pg_type WHERE "+rewriteTrace(oid))
}

// mayHaveBeenUnlogged reports whether a part was rewritten at least twice since the last inspection, as by SET UNLOGGED and SET LOGGED.
func (f *tablesFeed) mayHaveBeenUnlogged(ctx context.Context, state *tableState, oid uint32) bool {
	count, ok := f.deletedRows(ctx, "pg_type", rewriteTrace(oid))
	earlier := state.Rewrites[oid]
	if state.Rewrites == nil {
		state.Rewrites = map[uint32]int{}
	}
	state.Rewrites[oid] = count
	return !ok || count-earlier >= 2
}

// expireRewrites lowers the counts of known rewrites as the server discards their traces, so that they do not hide later ones.
func (f *tablesFeed) expireRewrites(ctx context.Context, state *tableState) {
	for oid, known := range state.Rewrites {
		f.discardTraces(ctx, oid)
		count, _ := f.deletedRows(ctx, "pg_type", rewriteTrace(oid))
		state.Rewrites[oid] = min(known, count)
		if state.Rewrites[oid] == 0 {
			delete(state.Rewrites, oid)
		}
	}
}

// listingQuery describes the catalog row with the OID %[1]d, which has replaced %[2]d as a table.Membership. Removing or adding such a
// row takes one command ID, so the IDs show if its transaction has removed none, or has also written something else.
const listingQuery = `
WITH listings(oid, publication, xid, command, catalog, versions) AS (
	SELECT oid, prpubid, xmin, cmin, 'pg_publication_rel', format('prrelid = %%s', prrelid) FROM pg_publication_rel
	UNION ALL SELECT oid, pnpubid, xmin, cmin, 'pg_publication_namespace', format('pnnspid = %%s', pnnspid) FROM pg_publication_namespace
	UNION ALL SELECT oid, oid, xmin, cmin, '', '' FROM pg_publication)
SELECT json_build_object('Catalog', catalog, 'Versions', versions, 'Recreated', publication > '%[2]d',
	'Replaces', command::text::bigint BETWEEN 1 AND 2 * (SELECT count(*) FROM listings o WHERE o.xid = l.xid) - 1)
FROM listings l WHERE oid = '%[1]d'`

// stayedListed reports whether a table's new Membership has directly replaced that of its state, as in a request for a copy.
func (f *tablesFeed) stayedListed(ctx context.Context, t *table, state *tableState) bool {
	var listing struct {
		Catalog   string
		Versions  string // a condition for the rows that list the same table or schema
		Recreated bool   // the publication is new; the log cannot be decoded if a table has changed without it
		Replaces  bool
	}
	text, err := f.probe(ctx, fmt.Sprintf(listingQuery, t.Membership, state.Membership))
	if err != nil || json.Unmarshal([]byte(text), &listing) != nil {
		return false
	}
	if listing.Recreated || !listing.Replaces {
		return listing.Recreated
	}
	if versions, ok := f.deletedRows(ctx, listing.Catalog, listing.Versions); ok && versions <= 1 {
		return true
	}
	// The other versions are harmless if they are older than the last inspection of the table.
	seen := f.lastListed
	if state.Checked != nil {
		seen = state.Membership
	}
	unseen, ok := f.deletedRows(ctx, listing.Catalog, fmt.Sprintf("oid > '%d' AND oid < '%d'", seen, t.Membership))
	return ok && unseen == 0 && seen < t.Membership
}

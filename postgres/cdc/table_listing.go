package cdc

import (
	"context"
	"encoding/json"
	"fmt"
)

// listing describes the transaction that has written a table's new Membership.
type listing struct {
	Recreated bool // the publication is new; the log cannot be decoded if a table has changed without it
	Preceding int  // its writes before that row; removing or adding such a row takes one command ID
	Added     int  // the rows of that kind that it has added
}

// listingQuery returns the listing of the catalog row with the OID %[1]d, which has replaced %[2]d.
const listingQuery = `
WITH listings(oid, publication, xid, command) AS (
	SELECT oid, prpubid, xmin, cmin FROM pg_publication_rel
	UNION ALL SELECT oid, pnpubid, xmin, cmin FROM pg_publication_namespace
	UNION ALL SELECT oid, oid, xmin, cmin FROM pg_publication)
SELECT json_build_object('Recreated', publication > '%[2]d', 'Preceding', command::text::bigint,
	'Added', (SELECT count(*) FROM listings o WHERE o.xid = l.xid))
FROM listings l WHERE oid = '%[1]d'`

// stayedListed reports whether a table's new Membership has a harmless explanation: a request for a copy, or a migration of its columns,
// which has to replace the column list or row filter that names them.
func (f *tablesFeed) stayedListed(ctx context.Context, t *table, state *tableState) bool {
	var l listing
	text, err := f.probe(ctx, fmt.Sprintf(listingQuery, t.Membership, state.Membership))
	switch {
	case err != nil || json.Unmarshal([]byte(text), &l) != nil:
		return false
	case l.Recreated:
		return true
	case l.Preceding == 0: // another transaction has removed the earlier row
		return false
	}
	isRequest := l.Preceding < 2*l.Added
	isMigration := state.Altered != t.Altered || state.Shape != t.shape()
	return isRequest || isMigration
}

package cdc

import (
	"context"
	"fmt"
)

// rewrite is the reason why a part has another file than at the last inspection. The catalog does not record it, so it is inferred from
// the transaction IDs of rows. Only rowsKept covers the whole time since that inspection; the others describe the last rewrite.
type rewrite string

const (
	rowsKept       rewrite = "kept"      // a row or an index is older than the inspection, so nothing has replaced the rows
	rowsCompacted  rewrite = "compacted" // VACUUM FULL, CLUSTER or pg_repack
	emptyCompacted rewrite = "empty"     // the same, and there is nothing to copy
	rowsTruncated  rewrite = "truncated"
	rowsConverted  rewrite = "converted" // ALTER TABLE has added or converted a column
	rowsReloaded   rewrite = "reloaded"  // ALTER TABLE has written the rows for another reason, such as SET LOGGED
	unknownRewrite rewrite = ""
)

// rewriteFacts describes the table c with the OID %[1]d. checked is the age of the inspection %[2]d, or NULL. A rewrite updates pg_class
// for the table and all its indexes, so is_last says that nothing has followed it. OWNER TO does the same, but includes the row type.
const rewriteFacts = `
FROM pg_class c,
LATERAL (SELECT age(nullif(%[2]d, 0)::text::xid), ARRAY(SELECT indexrelid FROM pg_index WHERE indrelid = c.oid)) given(checked, indexes),
LATERAL (SELECT max(age(x.xmin)), bool_and(x.xmin = c.xmin) AND c.xmin <> (SELECT xmin FROM pg_type WHERE oid = c.reltype)
	FROM pg_class x WHERE x.oid = ANY (c.oid || indexes)) files(oldest, is_last),
LATERAL (SELECT EXISTS (SELECT FROM pg_attribute a WHERE attrelid = c.reltoastrelid AND a.xmin <> c.xmin)) toast(is_reused)
WHERE c.oid = %[1]d`

// rewriteByCatalog needs no lock and no privilege. It relies on these traces:
//
//   - SET TABLESPACE does not touch the indexes.
//   - Files are numbered by the OID counter. TRUNCATE numbers those of the TOAST table and the indexes directly after the table's, unless
//     another session takes an OID. Other rewrites first create a temporary table, which takes three numbers and the command 0.
//   - TRUNCATE resets reltuples to -1, and so does ALTER TABLE on an empty table. VACUUM FULL counts the rows.
//   - ALTER TABLE creates a new TOAST table. Without one, VACUUM FULL replaces the file in command 2, and ALTER TABLE in command 1.
const rewriteByCatalog = `SELECT CASE
	WHEN oldest > checked THEN 'kept'
	WHEN EXISTS (SELECT FROM pg_class x WHERE x.oid = ANY (c.reltoastrelid || indexes)
		AND x.relfilenode::bigint - c.relfilenode::bigint IN (1, 2)) THEN 'truncated'
	WHEN is_last AND c.reltuples < 0 AND indexes <> '{}' AND (is_reused OR c.cmin = '0') THEN 'truncated'
	WHEN c.reltuples = 0 THEN 'compacted'
	WHEN EXISTS (SELECT FROM pg_attribute a WHERE attrelid = c.oid AND age(a.xmin) = oldest) THEN 'converted'
	WHEN is_last AND c.reltuples > 0 AND (is_reused OR c.reltoastrelid = 0 AND c.cmin = '2') THEN 'compacted' END` + rewriteFacts

// rewriteByRows reads the first rows of the table, whose name is %[3]s, or %[4]s as a literal. ALTER TABLE gives each row its own
// transaction ID, and VACUUM FULL keeps the old one, whose age is negative if it has wrapped around. The rows still show a conversion
// after statements such as GRANT and REINDEX have replaced its traces in pg_class.
const rewriteByRows = `SELECT (SELECT CASE
	WHEN count(*) = 0 THEN 'empty'
	WHEN bool_or(age(r.xmin) NOT BETWEEN 0 AND checked) THEN 'kept'
	WHEN bool_or(r.xmin = c.xmin AND r.cmin::text::bigint <= c.cmin::text::bigint) THEN 'reloaded'
	WHEN is_last AND max(age(r.xmin)) > oldest THEN 'compacted'
	WHEN bool_or(age(r.xmin) > oldest AND r.xmin = ANY (ARRAY(SELECT a.xmin FROM pg_attribute a WHERE attrelid = c.oid))) THEN 'converted' END
	FROM (SELECT xmin, cmin FROM ONLY %[3]s LIMIT 1000) r)` + rewriteFacts + ` AND c.oid = %[4]s::regclass`

// explainRewrite returns why a part's file has changed since an inspection; see position.Checked. A query that fails gives no evidence.
func (f *tablesFeed) explainRewrite(ctx context.Context, p part, checked uint32) rewrite {
	text, _ := f.probe(ctx, fmt.Sprintf(rewriteByCatalog, p.OID, checked))
	byCatalog := rewrite(text)
	if byCatalog == rowsKept || byCatalog == rowsTruncated {
		return byCatalog
	}
	text, _ = f.probe(ctx, fmt.Sprintf(rewriteByRows, p.OID, checked, p.SQLName, quoteLiteral(p.SQLName)))
	switch byRows := rewrite(text); {
	case byRows == rowsKept:
		return rowsKept
	case byRows == unknownRewrite, byCatalog == rowsConverted, byRows == emptyCompacted && byCatalog != rowsCompacted:
		return byCatalog
	default:
		return byRows
	}
}

// probe returns the first value of a query, or "" if there is none. It gives up on a locked table, because all other tables wait meanwhile.
func (f *tablesFeed) probe(ctx context.Context, query string) (string, error) {
	results, err := f.conn.PgConn().Exec(ctx, "SET LOCAL lock_timeout = '200ms'; SET LOCAL statement_timeout = '10s'; "+
		"SET LOCAL row_security = off; SET LOCAL synchronize_seqscans = off; "+query).ReadAll()
	if err != nil {
		return "", err
	}
	if rows := results[len(results)-1].Rows; len(rows) > 0 {
		return string(rows[0][0]), nil
	}
	return "", nil
}

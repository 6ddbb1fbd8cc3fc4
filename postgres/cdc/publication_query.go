package cdc

// These queries read only catalogs, and lock no table. The view pg_publication_tables and the functions pg_partition_tree and
// pg_get_expr lock the tables that they describe: one migration would block the query, and 10,000 partitions would exhaust the
// server's lock table.

// tableVersion is an expression that changes with the name, the parent, the replica identity, the columns and the indexes of table c.
const tableVersion = `concat_ws('/', c.xmin, (SELECT sum(xmin::text::bigint) FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0),
	(SELECT sum(xmin::text::bigint) FROM pg_index WHERE indrelid = c.oid))`

// tablesQuery returns a table of publication $1 as JSON per row. $2 says whether the server is PostgreSQL 18 or later, and $3 whether
// partitions keep their own names. Positions store Membership and Attachment, so another formula would copy all tables again.
const tablesQuery = `
WITH RECURSIVE p AS (
	SELECT x.oid, puballtables, pubviaroot, coalesce(to_jsonb(x) ->> 'pubgencols' = 's', false) AS generated,
		ARRAY(SELECT pnnspid FROM pg_publication_namespace WHERE pnpubid = x.oid) AS schemas
	FROM pg_publication x WHERE pubname = $1),
included(oid, through_parent) AS (
	SELECT prrelid, false FROM pg_publication_rel JOIN p ON prpubid = p.oid
	UNION SELECT c.oid, false FROM pg_class c, p
		WHERE c.relkind IN ('r', 'p') AND c.oid >= 16384 AND (p.puballtables OR c.relnamespace = ANY (p.schemas))
	UNION SELECT inhrelid, true FROM included JOIN pg_inherits ON inhparent = included.oid JOIN pg_class c ON c.oid = inhrelid
		WHERE c.relispartition AND NOT inhdetachpending)
SELECT json_build_object('OID', c.oid::bigint, 'SQLName', format('%I.%I', n.nspname, c.relname), 'Partitioned', c.relkind = 'p',
	'Name', named.namespace || '.' || named.relname, 'Namespace', named.namespace,
	'Root', nullif(root, c.oid)::bigint, 'Version', ` + tableVersion + `, 'File', c.relfilenode::bigint,
	'Schema', quote_ident(n.nspname), 'Columns', cols.list, 'RowFilter', CASE WHEN own.prqual IS NOT NULL THEN own.oid::bigint END,
	'Altered', cols.altered, 'Reparented', (` + reparentedQuery + `),
	'Full', c.relreplident = 'f', 'Indexes', (` + indexesQuery + `),
	'Unreadable', NOT has_schema_privilege(n.oid, 'USAGE'), 'RowSecurity', row_security_active(c.oid),
	'Membership', coalesce(member.oid, (SELECT min(oid::bigint) FROM pg_publication_namespace
		WHERE pnpubid = p.oid AND pnnspid = c.relnamespace), p.oid::bigint),
	'Attachment', CASE WHEN member.direct IS NOT TRUE THEN left(encode(sha256((c.relfilenode::text || links)::bytea), 'hex'), 8) END,
	'Filter', left(encode(sha256(convert_to(regexp_replace(own.prqual::text, ':(location|list_start|list_end) -?[0-9]+', '', 'g'),
		'UTF8')), 'hex'), 8),
	'Links', links, 'Lineage', lineage::bigint[], 'Parts', (` + partsQuery + `),
	'Routing', (SELECT json_agg(coalesce(attname, '') ORDER BY attname) FROM pg_partitioned_table CROSS JOIN unnest(partattrs::int2[]) k
		LEFT JOIN pg_attribute ON attrelid = partrelid AND attnum = k WHERE partrelid = ANY (lineage) AND partrelid <> c.oid),
	'Attributes', (SELECT json_build_object('w', c.relnatts, 'd', json_agg(attnum ORDER BY attnum) FILTER (WHERE attisdropped),
		'v', sum(xmin::text::bigint) % 4294967296) FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0),
	'Tree', tree::bigint[], 'Files', CASE c.relkind WHEN 'p' THEN leaves.files END, 'NotFull', leaves.not_full,
	'Obstacles', CASE WHEN leaves.not_full IS NOT NULL OR leaves.unlogged THEN (` + obstaclesQuery + `) END)::text
FROM p, (SELECT oid, bool_or(through_parent) AS through_parent FROM included GROUP BY oid) published
JOIN pg_class c ON c.oid = published.oid JOIN pg_namespace n ON n.oid = c.relnamespace,
LATERAL (SELECT c.oid || ARRAY(SELECT relid::oid FROM pg_partition_ancestors(c.oid)),
	coalesce(CASE WHEN NOT $3 THEN pg_partition_root(c.oid)::oid END, c.oid),
	ARRAY(WITH RECURSIVE below(oid) AS (SELECT c.oid UNION ALL SELECT inhrelid FROM below JOIN pg_inherits ON inhparent = below.oid
		WHERE c.relkind = 'p') SELECT oid FROM below) OFFSET 0) family(lineage, root, tree),
LATERAL (SELECT rn.nspname AS namespace, r.relname FROM pg_class r JOIN pg_namespace rn ON rn.oid = r.relnamespace
	WHERE r.oid = root OFFSET 0) named,
LATERAL (SELECT min(oid::bigint) AS oid, bool_or(prrelid = c.oid) AS direct
	FROM pg_publication_rel WHERE prpubid = p.oid AND prrelid = ANY (lineage)) member,
LATERAL (SELECT concat_ws('/', '',
	(SELECT string_agg(xmin::text, ',' ORDER BY inhrelid) FROM pg_inherits WHERE inhrelid = ANY (lineage) AND c.relispartition),
	(SELECT string_agg(xmin::text, ',' ORDER BY objid) FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = ANY (lineage)
		AND refclassid = 'pg_namespace'::regclass AND member.oid IS NULL AND NOT p.puballtables)) OFFSET 0) linked(links),
LATERAL (SELECT r.* FROM (SELECT) one LEFT JOIN pg_publication_rel r ON r.prrelid = c.oid AND r.prpubid = p.oid
	AND c.relnamespace <> ALL (p.schemas) OFFSET 0) own,
LATERAL (SELECT json_agg(json_build_object('Name', attname, 'Type', atttypid::bigint, 'Number', attnum, 'Modifier', atttypmod,
			'Collation', attcollation::bigint, 'Large', attstorage <> 'p',
			'Filled', CASE c.relkind WHEN 'p' THEN attname = ANY (ARRAY(SELECT m.attname FROM pg_attribute m
				WHERE m.attrelid = ANY (tree) AND m.atthasmissing)) ELSE atthasmissing END,
			'Unreadable', NOT has_column_privilege(c.oid, attnum, 'SELECT')) ORDER BY attnum) AS list,
		sum(xmin::text::bigint) % 4294967296 AS altered
	FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND CASE WHEN own.prattrs IS NULL
		THEN attgenerated = '' OR attgenerated = 's' AND p.generated
		ELSE attnum = ANY (own.prattrs::int2[]) AND (attgenerated = '' OR $2) END) cols,
LATERAL (SELECT json_agg(ARRAY[l.oid, l.relfilenode]::bigint[] ORDER BY l.oid) AS files, bool_or(l.relpersistence <> 'p') AS unlogged,
		array_agg(l.oid::regclass::text ORDER BY l.oid) FILTER (WHERE l.reltoastrelid <> 0 AND l.relreplident <> 'f') AS not_full
	FROM pg_class l WHERE l.relkind = 'r' AND l.oid = ANY (tree)) leaves
WHERE CASE WHEN through_parent THEN c.relkind IN ('r', 'f') AND NOT p.pubviaroot
	ELSE c.relpersistence = 'p' AND (c.relkind = 'r' OR c.relkind = 'p' AND p.pubviaroot) END
ORDER BY c.oid`

// rootsQuery returns the OID, the schema and the name of each partitioned table that is in publication $1, and is no partition itself.
const rootsQuery = `
SELECT c.oid, nspname::text, nspname || '.' || relname FROM pg_publication p, pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE pubname = $1 AND relkind = 'p' AND NOT relispartition AND (puballtables
	OR EXISTS (SELECT FROM pg_publication_rel WHERE prpubid = p.oid AND prrelid = c.oid)
	OR EXISTS (SELECT FROM pg_publication_namespace WHERE pnpubid = p.oid AND pnnspid = n.oid))`

// defaultsQuery returns the OIDs of all default partitions, if a partition can stay in publication p after it is detached.
const defaultsQuery = `ARRAY(SELECT partdefid FROM pg_partitioned_table WHERE partdefid <> 0
	AND (p.puballtables OR EXISTS (SELECT FROM pg_publication_namespace WHERE pnpubid = p.oid)))`

// partsQuery returns the parts of table c. Original can be wrongly false, which causes a copy.
// ATTACH PARTITION updates all columns except the system columns, so none still dates from the same command as those.
const partsQuery = `
SELECT json_agg(json_build_object('OID', l.oid::bigint, 'SQLName', l.oid::regclass::text, 'File', l.relfilenode::bigint,
	'Link', (SELECT max(xmin::text::bigint) FROM pg_inherits WHERE inhrelid = l.oid),
	'Unlogged', l.relkind = 'r' AND l.relpersistence <> 'p', 'Foreign', l.relkind = 'f', 'Full', l.relreplident = 'f',
	'Original', l.oid <> c.oid AND l.relfilenode IN (0, l.oid) AND EXISTS (SELECT FROM pg_attribute a, pg_attribute s
		WHERE a.attrelid = l.oid AND a.attnum > 0 AND a.attinhcount > 0 AND s.attrelid = l.oid AND s.attnum = -1
		AND a.xmin = s.xmin AND a.cmin = s.cmin OFFSET 0)) ORDER BY l.oid)
FROM pg_class l WHERE l.oid = ANY (tree) AND (l.oid <> c.oid OR c.relkind <> 'p')`

// reparentedQuery returns table.Reparented. ATTACH and DETACH PARTITION update all columns of the table that they name, but not those of
// its partitions. The first transaction of DETACH PARTITION CONCURRENTLY updates only pg_inherits.
const reparentedQuery = `
SELECT xid::text::bigint FROM (
	SELECT (array_agg(xmin ORDER BY age(xmin) DESC))[1] FROM pg_attribute WHERE attrelid = ANY (lineage) AND attnum > 0 AND NOT attisdropped
		GROUP BY attrelid
	UNION ALL SELECT xmin FROM pg_inherits WHERE inhrelid = ANY (lineage) AND inhdetachpending) moves(xid)
ORDER BY age(xid) LIMIT 1`

// indexesQuery returns the indexes by which table c can be keyed, with the preferred one first. A key WITHOUT OVERLAPS has a GiST
// index, whose operator class does not sort, so the type's default one takes its place.
const indexesQuery = `
SELECT json_agg(json_build_object('OID', i.indexrelid::bigint, 'Deferrable', NOT i.indimmediate, 'Columns', (
	SELECT json_agg(json_build_object('Name', a.attname, 'Number', a.attnum, 'Altered', a.xmin::text::bigint,
		'Operators', CASE WHEN NOT i.indisexclusion THEN o.opcnamespace::regnamespace::text ELSE coalesce((
			SELECT d.opcnamespace::regnamespace::text FROM pg_opclass d JOIN pg_am m ON m.oid = d.opcmethod
			WHERE m.amname = 'btree' AND d.opcdefault AND d.opcintype = base), 'pg_catalog') END,
		'Type', format_type(base, modifier), 'BaseType', base::bigint, 'Modifier', modifier,
		'Labels', (SELECT json_agg(enumlabel ORDER BY e.oid) FROM pg_enum e WHERE enumtypid = base),
		'Collation', ' COLLATE ' || nullif(i.indcollation[k], 0)::regcollation::text) ORDER BY k)
	FROM generate_series(0, i.indnkeyatts - 1) k JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum = i.indkey[k]
	JOIN pg_opclass o ON o.oid = i.indclass[k] JOIN pg_type y ON y.oid = a.atttypid,
	LATERAL (SELECT coalesce(nullif(y.typbasetype, 0), a.atttypid), greatest(y.typtypmod, a.atttypmod)) b(base, modifier)))
	ORDER BY i.indisreplident DESC, i.indisprimary DESC, i.indexrelid)
FROM pg_index i WHERE i.indrelid = c.oid AND (i.indisprimary OR i.indisreplident AND c.relreplident = 'i'
	OR c.relreplident = 'f' AND i.indisunique AND i.indisvalid AND i.indimmediate AND i.indpred IS NULL AND i.indexprs IS NULL
	AND NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND NOT attnotnull
		AND attnum = ANY ((i.indkey::int2[])[0:i.indnkeyatts - 1])))`

// obstaclesQuery returns the identityObstacles of table c. Every publication of its updates or deletes counts.
const obstaclesQuery = `
SELECT json_build_object(
	'Virtual', (SELECT json_agg(attname ORDER BY attnum) FROM pg_attribute WHERE attrelid = c.oid AND NOT attisdropped AND attgenerated = 'v'),
	'ColumnLists', json_agg(pubname ORDER BY pubname) FILTER (WHERE listed.columns),
	'Ungenerated', json_agg(pubname ORDER BY pubname) FILTER (WHERE to_jsonb(x) ->> 'pubgencols' <> 's'
		AND EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND NOT attisdropped AND attgenerated = 's')))
FROM pg_publication x, LATERAL (SELECT bool_or(prattrs IS NOT NULL) FROM pg_publication_rel
	WHERE prpubid = x.oid AND prrelid = ANY (lineage || tree)) listed(columns)
WHERE (x.pubupdate OR x.pubdelete) AND (x.puballtables OR listed.columns IS NOT NULL OR EXISTS (
	SELECT FROM pg_publication_namespace JOIN pg_class r ON r.relnamespace = pnnspid WHERE pnpubid = x.oid AND r.oid = ANY (lineage || tree)))`

// labelsQuery returns each type that is or contains an enum, with whether it is one, and the OID and the text of each label.
const labelsQuery = `
WITH RECURSIVE nesting(container, part) AS (
	SELECT oid, greatest(typelem, typbasetype) FROM pg_type
	UNION ALL SELECT unnest(ARRAY[rngtypid, rngmultitypid]), rngsubtype FROM pg_range
	UNION ALL SELECT reltype, atttypid FROM pg_class c JOIN pg_attribute ON attrelid = c.oid WHERE relkind = 'c'),
uses(container, enum_type) AS (
	SELECT oid, oid FROM pg_type WHERE typtype = 'e'
	UNION SELECT nesting.container, enum_type FROM uses JOIN nesting ON part = uses.container)
SELECT container, container = enum_type, e.oid, enumlabel::text FROM uses JOIN pg_enum e ON enumtypid = enum_type`

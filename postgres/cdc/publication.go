package cdc

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
)

// publication is the current definition of a publication.
type publication struct {
	inserts, updates, deletes, truncates bool // which operations it publishes

	version uint32 // the last transaction that altered its options

	defaults []uint32 // see defaultsQuery

	tables []*table // in the order of their OIDs
	byOID  map[uint32]*table
	labels map[uint32]map[uint32]string // for each type that contains enums, their labels by OID
	enums  map[uint32]map[string]bool   // the labels of each enum

	seen     visibility // the definition includes at least these transactions
	readAt   lsn        // the log's end after the catalog was read
	readTime time.Time  // by the server's clock
}

// table is the current definition of a published table. If the publication does not set publish_via_partition_root, each partition
// is a table. A table that has not changed keeps its address from one publication to the next.
type table struct {
	OID         uint32
	SQLName     string // quoted
	Schema      string // quoted
	Name        string // for the topic function
	Namespace   string // the schema in Name
	Root        uint32 // OID of the table of that name, if this is a partition of it
	Partitioned bool
	Tree        []uint32 // OIDs of the table and its partitions
	Lineage     []uint32 // OIDs of the table and its ancestors, from the bottom up
	Routing     []string // the columns by which its ancestors are partitioned; "" for an expression
	Parts       []part   // in the order of their OIDs
	Version     string   // see tableVersion

	Columns    []column // those that the log includes
	RowFilter  uint32   // OID of the catalog row that has it, or 0
	Filter     string   // a hash of the row filter, or ""
	Attributes layout   // see table.layout

	File       uint32      // changes when the table is rewritten
	Files      [][2]uint32 // the OID and the File of each partition in Tree that has rows, in that order
	Altered    uint32      // changes when a column is altered in any way
	Reparented uint32      // the last transaction that created, attached or detached it or an ancestor, or altered all their columns

	Full      bool     // it has REPLICA IDENTITY FULL
	Indexes   []index  // see indexesQuery
	NotFull   []string // the table or its partitions, if they can store values out of line and lack REPLICA IDENTITY FULL
	Obstacles identityObstacles

	Unreadable  bool // the user lacks USAGE on its schema
	RowSecurity bool // row-level security applies to the user

	// Membership is the OID of the catalog row that puts the table into the publication. It changes if the table is removed and added
	// again, even between two inspections, and if its row filter or column list changes.
	Membership uint32
	// Attachment is Membership for a table that is published through its schema, its parent or FOR ALL TABLES. It is a hash of what
	// DETACH PARTITION, SET SCHEMA and SET UNLOGGED change permanently. SET UNLOGGED is indistinguishable from other table rewrites.
	Attachment string
	Links      string // the input of that hash after the file

	digest [sha256.Size]byte // of the fields above

	// The feed of Tables sets these fields.
	topic string
	key   index
}

// readPublication reads the catalog. It reuses the unchanged tables of the previous result.
func (s *session) readPublication(ctx context.Context, previous publication) (p publication, err error) {
	if p.seen, err = readVisibility(ctx, s.conn.PgConn()); err != nil {
		return p, err
	}
	if err := s.readTables(ctx, &p, previous); err != nil {
		return p, fmt.Errorf("read the tables of publication %s: %w", s.publication, err)
	}
	var end string
	err = s.conn.QueryRow(ctx, `SELECT pubinsert, pubupdate, pubdelete, pubtruncate, pg_current_wal_insert_lsn()::text, now(), xmin::text::oid,
		`+defaultsQuery+` FROM pg_publication p WHERE pubname = $1`, s.publication).
		Scan(&p.inserts, &p.updates, &p.deletes, &p.truncates, &end, &p.readTime, &p.version, &p.defaults)
	if errors.Is(err, pgx.ErrNoRows) {
		return p, s.missingPublication()
	} else if err != nil {
		return p, fmt.Errorf("read publication %s: %w", s.publication, err)
	}
	p.readAt, err = parseLSN(end)
	return p, err
}

func (s *session) missingPublication() error {
	if s.committed == 0 {
		return stop("publication %q does not exist in this database; create it with CREATE PUBLICATION %s FOR TABLE and the names "+
			"of the tables", s.publication, quoteIdentifier(s.publication))
	}
	return stop("publication %q does not exist in this database; rename it back, or create it again with CREATE PUBLICATION; if any "+
		"table has changed without it, the log cannot be decoded, so also %s", s.publication, s.startOver())
}

func (s *session) readTables(ctx context.Context, p *publication, previous publication) error {
	unchanged := map[[sha256.Size]byte]*table{}
	for _, t := range previous.tables {
		unchanged[t.digest] = t
	}
	p.byOID = map[uint32]*table{}
	var definition []byte
	rows, _ := s.conn.Query(ctx, tablesQuery, s.publication, s.server.version >= postgres18, s.options.Debezium != nil)
	_, err := pgx.ForEachRow(rows, []any{&definition}, func() (err error) {
		digest := sha256.Sum256(definition)
		t := unchanged[digest]
		if t == nil {
			t = &table{digest: digest}
			err = json.Unmarshal(definition, t)
		}
		p.tables, p.byOID[t.OID] = append(p.tables, t), t
		return err
	})
	return err
}

// shape returns a hash of the columns' names and types.
func (t *table) shape() uint32 {
	var text []byte
	for _, c := range t.Columns {
		if t.needs(c) {
			text = fmt.Appendln(text, c.Number, c.Name, c.Type, c.Modifier, c.Collation)
		}
	}
	return crc32.ChecksumIEEE(text)
}

// isReadable reports whether the user has the privileges for copying the table.
func (t *table) isReadable() bool {
	return !t.Unreadable && !slices.ContainsFunc(t.Columns, func(c column) bool { return c.Unreadable && t.needs(c) })
}

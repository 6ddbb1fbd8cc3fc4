package cdc

import (
	"context"
	"crypto/rand"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// slotSnapshot is a read-only transaction that sees exactly the transactions whose commit record starts before lsn.
type slotSnapshot struct {
	lsn  lsn
	conn *pgconn.PgConn
	rows *pgconn.ResultReader // the running query, if any

	// A query outlives the call that starts it, so it has its own context.
	ctx    context.Context
	cancel context.CancelFunc
}

// takeSnapshot imports the snapshot of a temporary slot. Only the creation of a slot yields a snapshot with an exact log position.
func (s *session) takeSnapshot(ctx context.Context) (_ *slotSnapshot, err error) {
	snap := &slotSnapshot{}
	exporter, err := s.connectReplication(ctx)
	if err != nil {
		return nil, err
	}
	defer disconnect(exporter) // drops the temporary slot
	s.log.Info("taking a snapshot; this waits for running write transactions")
	name := "weir_snapshot_" + strings.ToLower(rand.Text())
	slot, err := queryRow(ctx, exporter, "CREATE_REPLICATION_SLOT "+name+" TEMPORARY LOGICAL pgoutput (SNAPSHOT 'export')", 3)
	if err != nil {
		return nil, err
	}
	if snap.lsn, err = parseLSN(slot[1]); err != nil {
		return nil, err
	}
	config := s.config.Config.Copy()
	config.RuntimeParams["row_security"] = "off" // fail instead of hiding rows that the log includes
	if snap.conn, err = pgconn.ConnectConfig(ctx, config); err != nil {
		return nil, err
	}
	snap.ctx, snap.cancel = context.WithCancel(context.Background())
	if err := snap.conn.Exec(ctx, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT "+quoteLiteral(slot[2])).
		Close(); err != nil {
		snap.close()
		return nil, err
	}
	return snap, nil
}

// nextRow returns the next row of the query, which is valid until the next call, or nil at the end.
func (s *slotSnapshot) nextRow() ([][]byte, error) {
	if s.rows.NextRow() {
		return s.rows.Values(), nil
	}
	_, err := s.rows.Close()
	s.rows = nil
	return nil, err
}

func (s *slotSnapshot) close() {
	s.cancel()
	disconnect(s.conn)
}

package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/stream"
)

// CheckRows implements tablehooks.Traits.CheckRows. It reads the rows first: a writer has its state and position before its first row.
func (s *viewSink) CheckRows(ctx context.Context, w tablehooks.Writer) error {
	return s.db.withConn(ctx, func(conn *pgx.Conn) error {
		var hasRows bool
		readErr := withoutWaiting(ctx, conn, func() error {
			return conn.QueryRow(ctx, "SELECT EXISTS (SELECT FROM "+s.name.quoted()+")", unprepared).Scan(&hasRows)
		})
		if hasCode(readErr, insufficientPrivilege) { // inserts need no SELECT
			return nil
		}
		if readErr == nil && !hasRows {
			return s.acceptEmptyTable(ctx, conn, w)
		}
		err := s.checkWriter(ctx, conn, w)
		if err != nil && readErr != nil { // a locked table delays the start only if it must be empty
			return readErr
		}
		return err
	})
}

// acceptEmptyTable keeps a sink that begins, as after a reset, from taking the rows of an earlier one for lost.
func (s *viewSink) acceptEmptyTable(ctx context.Context, conn *pgx.Conn, w tablehooks.Writer) error {
	if hasLog, err := w.HasLog(ctx); err != nil || hasLog {
		return err
	}
	_, err := conn.Exec(ctx, s.observation(w.Log).renew(), unprepared)
	return err
}

// checkWriter returns an error unless w may write to the table although it has rows.
func (s *viewSink) checkWriter(ctx context.Context, conn *pgx.Conn, w tablehooks.Writer) error {
	var hasWritten bool
	positions := s.db.positions.quoted()
	query := "SELECT EXISTS (SELECT FROM " + positions + " WHERE topic = $1)"
	if err := conn.QueryRow(ctx, query, unprepared, w.Log).Scan(&hasWritten); err != nil {
		return err
	}
	const move = "give the view another table"
	remedies := []string{"if nothing needs those rows, run: TRUNCATE " + s.name.quoted() + ";"}
	switch {
	case !hasWritten && w.HoldsTable:
		return stream.Permanent(fmt.Errorf("table %s has rows that this application has not written, and its view would overwrite or "+
			"delete them%s", s.name, remedy.List(move, remedies...)))
	case !hasWritten:
		return nil
	case !w.HoldsTable: // a topic's name has no quotes
		remedies = append(remedies, "to add to them, run: DELETE FROM "+positions+" WHERE topic = '"+w.Log+"';")
	}
	if hasState, err := w.HasState(ctx); err != nil || hasState {
		return err
	}
	return stream.Permanent(fmt.Errorf("table %s has rows from before a reset, or from an application of this name on other brokers; "+
		"this job starts without the state that produced those rows, so the table would keep obsolete or repeated rows%s",
		s.name, remedy.List(move, remedies...)))
}

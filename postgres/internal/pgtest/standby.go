package pgtest

import (
	"context"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
)

// Standby starts a read-only streaming replica of the server for the duration of the test.
func (s *Server) Standby(t testing.TB) *Server {
	t.Helper()
	standby, err := s.LaunchStandby()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(standby.Close)
	return &Server{standby}
}

// Demote shuts the server down cleanly and starts it as a standby of primary.
func (s *Server) Demote(primary *Server) error { return s.Server.Demote(primary.Server) }

// Promote makes a standby writable, and waits until it is.
func (s *Server) Promote() error {
	ctx := context.Background()
	conn, err := pgx.Connect(ctx, s.URL("postgres"))
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	var promoted bool
	if err := conn.QueryRow(ctx, "SELECT pg_promote(true, $1)", int(startTimeout.Seconds())).Scan(&promoted); err != nil || promoted {
		return err
	}
	return fmt.Errorf("pgtest: the standby was not promoted within %v:\n%s", startTimeout, s.LogTail())
}

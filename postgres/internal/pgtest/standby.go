package pgtest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"
)

// Standby starts a read-only streaming replica of the server for the duration of the test.
func (s *Server) Standby(t testing.TB) *Server {
	t.Helper()
	standby, err := launch(s.settings, func(standby *Server) error {
		if err := standby.createData("pg_basebackup", "-h", s.home, "--checkpoint=fast"); err != nil {
			return err
		}
		return standby.follow(s)
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(standby.Close)
	return standby
}

// follow configures the stopped server to start as a standby of primary.
func (s *Server) follow(primary *Server) error {
	if err := os.WriteFile(filepath.Join(s.data(), "standby.signal"), nil, 0o644); err != nil {
		return err
	}
	return s.configure("primary_conninfo='host=" + primary.home + " user=postgres'")
}

// Demote shuts the server down cleanly, which sends all its WAL to its standbys, and starts it as a standby of primary.
func (s *Server) Demote(primary *Server) error {
	if err := s.Stop(); err != nil {
		return err
	}
	if err := s.follow(primary); err != nil {
		return err
	}
	return s.start()
}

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
	return fmt.Errorf("pgtest: the standby was not promoted within %v:\n%s", startTimeout, s.logTail())
}

// Host returns the directory of the server's socket, which is the value of the connection parameter host.
func (s *Server) Host() string { return s.home }

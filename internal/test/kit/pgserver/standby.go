package pgserver

import (
	"os"
	"path/filepath"
)

// LaunchStandby starts a read-only streaming replica of the server. The caller must close it.
func (s *Server) LaunchStandby() (*Server, error) {
	return launch(s.settings, func(standby *Server) error {
		if err := standby.createData("pg_basebackup", "-h", s.home, "--checkpoint=fast"); err != nil {
			return err
		}
		return standby.follow(s)
	})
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

package pgserver

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Backup crashes the server, copies its data as a snapshot of the disk would, and starts it again.
func (s *Server) Backup() error { return s.replace(s.data(), s.backup()) }

// Restore crashes the server, puts the data of the last Backup back, and starts it again.
func (s *Server) Restore() error { return s.replace(s.backup(), s.data()) }

func (s *Server) backup() string { return filepath.Join(s.home, "backup") }

func (s *Server) replace(from, to string) error {
	if err := s.Kill9(); err != nil {
		return err
	}
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	if out, err := exec.Command("cp", "-a", from, to).CombinedOutput(); err != nil {
		return fmt.Errorf("pgserver: cannot copy the PostgreSQL data directory: %w\n%s", err, out)
	}
	return s.start()
}

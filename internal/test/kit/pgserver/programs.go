// Package pgserver runs a real PostgreSQL in a temporary directory. It needs no database driver, so the tests of any module can use it.
package pgserver

import (
	"fmt"
	"os/exec"
	"path/filepath"
)

// Missing describes what must be installed to run a server, or returns "" if nothing is missing.
func Missing() string {
	if _, err := Program("initdb"); err != nil {
		return "PostgreSQL is not installed (on Debian, install the postgresql package): " + err.Error()
	}
	return ""
}

// Program finds a program of PostgreSQL. Debian keeps them out of the PATH, with several versions side by side.
func Program(name string) (string, error) {
	// All programs are taken from the directory of initdb, because Debian's PATH has wrappers for the client programs.
	if initdb, err := exec.LookPath("initdb"); err == nil {
		initdb, err = filepath.EvalSymlinks(initdb)
		return filepath.Join(filepath.Dir(initdb), name), err
	}
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + name)
	if len(found) == 0 {
		return "", fmt.Errorf("%s is neither on the PATH nor in /usr/lib/postgresql", name)
	}
	return found[len(found)-1], nil
}

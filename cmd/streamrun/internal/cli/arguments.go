package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/internal/job/program"
)

// AppHelp is the help text for an APP|JOB argument.
const AppHelp = "APP is the application name, which is also its consumer group ID.\n" + JobHelp

// JobHelp is the help text for a JOB argument.
const JobHelp = `JOB is a .sql file, a .job package from streamrun build, a job binary, or the directory or import path of a Go
package: either a main package that calls stream.Main, or a package with a function Topology() *stream.Topology.`

// IsJob reports whether target refers to a job (a path, a .job package, an existing file or a directory with Go files)
// rather than an application name.
func IsJob(target string) bool {
	if isPath(target) {
		return true
	}
	if info, err := os.Stat(target); err != nil || !info.IsDir() {
		return err == nil
	}
	entries, _ := os.ReadDir(target) // an unreadable directory cannot be built either
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return !e.IsDir() && filepath.Ext(e.Name()) == ".go" })
}

// isPath reports whether target is a job by its form alone.
func isPath(target string) bool {
	return strings.HasSuffix(target, program.Extension) || strings.Contains(filepath.ToSlash(target), "/") || target == "." || target == ".."
}

// ErrNoApp says that the APP|JOB argument is missing.
var ErrNoApp = errors.New("missing argument: specify an application name, a .sql file, a .job package, " +
	"a job binary or a Go package directory")

// OneApp validates the arguments of a command that takes one application name or job.
func OneApp(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return ErrNoApp
	}
	return OneJob(cmd, args)
}

// OneJob checks the arguments of a command that takes one job and, after --, the
// job's own flags.
func OneJob(cmd *cobra.Command, args []string) error {
	own := len(args)
	if dash := cmd.ArgsLenAtDash(); dash >= 0 {
		own = dash
	}
	switch {
	case own == 0:
		return errors.New("missing JOB argument: specify a .sql file, a .job package, a job binary or a Go package directory")
	case own > 1:
		return fmt.Errorf("expected one job, got %s; put the job's own flags after --", strings.Join(args[:own], " and "))
	}
	return nil
}

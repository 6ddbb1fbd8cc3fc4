package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/internal/job/program"
)

// AppHelp says what a command takes as an app or a job.
const AppHelp = "APP is the name of an app, which is that of its consumer group.\n" + JobHelp

// JobHelp says what a command takes as a job.
const JobHelp = `JOB is a package made by streamrun build (X.job), the program of a job, or the directory or import path of its
Go package: a main package that calls stream.Main, or one with a function Topology() *stream.Topology.`

// IsJob tells a job from an app's name, which has neither path nor extension.
func IsJob(target string) bool {
	if strings.HasSuffix(target, program.Extension) || strings.ContainsRune(target, filepath.Separator) || target == "." || target == ".." {
		return true
	}
	_, err := os.Stat(target)
	return err == nil
}

// OneApp checks the arguments of a command about one app.
func OneApp(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return errors.New("which app? Give its name, or a package, a program or the directory of a Go package")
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
		return errors.New("which job? Give a package, a program or the directory of a Go package")
	case own > 1:
		return fmt.Errorf("one job at a time, not %s; flags of the job itself go after --", strings.Join(args[:own], " and "))
	}
	return nil
}

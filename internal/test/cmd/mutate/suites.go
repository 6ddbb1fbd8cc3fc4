package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"time"

	"github.com/weirstream/weir/internal/test/kit/tier"
)

// A suite is a set of tests: the directory of a package, and flags of its tests.
type suite struct {
	dir   string
	flags []string
}

var (
	failedTest = regexp.MustCompile(`(?m)^--- FAIL: (\S+)`)
	timedOut   = regexp.MustCompile(`(?m)^panic: test timed out`)
	crashed    = regexp.MustCompile(`(?m)^(panic|fatal error): .*`)
)

// timeout is reported as the killer of a mutant that does not terminate.
const timeout = "timeout"

// limits caps address space, because a mutant may allocate without bound, and CPU time, which is more reliable than
// wall time on a shared machine.
const limits = `ulimit -v 4000000; ulimit -t "$0"; exec "$@"`

// run runs a test binary with mutant id active (0 for none) under a CPU time limit. It returns the failed package and
// test, timeout, or "" if all tests passed, and the CPU time used. It runs in a copy of the package directory because
// some tests save failing cases and replay them on the next run.
func (s suite) run(ctx context.Context, root, binary string, id int, limit time.Duration) (killer string, took time.Duration, err error) {
	if binary == "" {
		return "", 0, nil
	}
	dir, err := os.MkdirTemp(filepath.Dir(binary), "directory")
	if err != nil {
		return "", 0, err
	}
	defer os.RemoveAll(dir)
	if err := os.CopyFS(dir, os.DirFS(filepath.Join(root, s.dir))); err != nil {
		return "", 0, err
	}
	args := append([]string{"-c", limits, fmt.Sprintf("%.0f", limit.Seconds()), binary, "-test.failfast", "-test.timeout=10m"}, s.flags...)
	c := exec.CommandContext(ctx, "sh", args...)
	c.Dir = dir
	c.Env = append(os.Environ(), fmt.Sprintf("%s=%d", mutantEnv, id), tier.Env+"=integration")
	var out bytes.Buffer
	c.Stdout, c.Stderr = &out, &out
	err = c.Run()
	if c.ProcessState != nil {
		took = c.ProcessState.UserTime() + c.ProcessState.SystemTime()
	}
	killer, err = verdict(ctx, s.dir, out.Bytes(), err)
	return killer, took, err
}

// verdict determines what killed a mutant from the test output and exit status.
func verdict(ctx context.Context, dir string, text []byte, err error) (killer string, _ error) {
	var exit *exec.ExitError
	switch {
	case err == nil:
		return "", nil
	case ctx.Err() != nil:
		return "", ctx.Err()
	case !errors.As(err, &exit):
		return "", err
	case exit.ExitCode() < 0, timedOut.Match(text): // a signal: the limit of CPU time
		return timeout, nil
	case failedTest.Match(text):
		return dir + " " + string(failedTest.FindSubmatch(text)[1]), nil
	case crashed.Match(text):
		return dir + " " + string(crashed.Find(text)), nil
	default:
		return "", fmt.Errorf("tests of %s failed with unrecognized output:\n%s", dir, text)
	}
}

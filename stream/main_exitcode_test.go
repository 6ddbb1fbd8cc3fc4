package stream

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/describe"
)

// With STREAM_TEST_MAIN set, the test binary runs as a job.
func init() {
	if os.Getenv("STREAM_TEST_MAIN") != "" {
		Main(lengths)
		os.Exit(0)
	}
}

// Usage errors need their own exit status, so that a supervisor can distinguish them from a panic (status 2).
func TestMainStatus(t *testing.T) {
	for _, c := range []struct {
		args []string
		want int
	}{
		{nil, describe.ExitConfig}, // no brokers
		{[]string{"-twice"}, describe.ExitConfig},
		{[]string{"-h"}, 0},
	} {
		cmd := exec.Command(os.Args[0], c.args...)
		cmd.Env = append(os.Environ(), "STREAM_TEST_MAIN=1")
		out, _ := cmd.CombinedOutput() // the exit code is checked below
		require.Equal(t, c.want, cmd.ProcessState.ExitCode(), "%v: %s", c.args, out)
	}
}

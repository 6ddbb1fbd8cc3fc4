package supervise

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Configuration errors are distinguished from crashes, although invalid flags and panics have the same exit status.
func TestExitCause(t *testing.T) {
	for _, c := range []struct {
		name, output string
		status       int
		isWrong      bool
		why          string
	}{
		{"settings", "weir-failure {\"message\": \"no brokers\"}\nany other wording\n", 78, true, "no brokers"},
		{"settings, no report", "no brokers: give -brokers\n", 78, true, "no brokers: give -brokers"},
		{"invalid flag", "flag provided but not defined: -x\nUsage of job:\n", 2, true, "Usage of job:"},
		{"a panic", "level=INFO msg=running\npanic: boom [recovered, repanicked]\n\ngoroutine 7 [running]:\nmain.f()\n\t/x.go:7\n",
			2, false, "panic: boom [recovered, repanicked]"},
		{"a race", "fatal error: concurrent map writes\n\ngoroutine 1 [running]:\n", 2, false, "fatal error: concurrent map writes"},
		{"SIGQUIT", "SIGQUIT: quit\nPC=0x1 m=0 sigcode=0\n", 2, false, "SIGQUIT: quit"},
		{"a panic that is logged", "time=x level=WARN msg=\"panic: boom\"\n", 2, true, `time=x level=WARN msg="panic: boom"`},
		{"a failure", "weir-failure {\"message\": \"EOF\"}\ntime=x level=ERROR msg=stopped error=EOF\n", 1, false, "EOF"},
		{"custom error output", "the disk is full\n", 1, false, "the disk is full"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var e exitCause
			for line := range strings.Lines(c.output) {
				e.observe(line)
			}
			require.Equal(t, c.isWrong, e.isConfigError(c.status))
			require.Equal(t, c.why, e.reason())
		})
	}
}

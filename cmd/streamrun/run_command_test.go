package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/job/program"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

func TestDescribeTranscript(t *testing.T) {
	tier.Integration(t, "links several programs")
	streamruntest.Transcript(t, "describe.txt", nil)
}

// The darwin package in this test is a relabeled host build, because cross-compiling takes minutes.
func TestBuildTranscript(t *testing.T) {
	tier.Integration(t, "links several programs")
	job, err := streamruntest.Words()
	require.NoError(t, err)
	m, err := program.Read(job)
	require.NoError(t, err)
	mac := filepath.Join(t.TempDir(), "mac.job")
	_, err = program.Write(mac, m.Job, map[string]string{"darwin/arm64": job})
	require.NoError(t, err)
	streamruntest.Transcript(t, "build.txt", nil, mac)
}

// buildCrashingJob builds a job that exits immediately with status 1, and returns the path of its binary.
func buildCrashingJob(t *testing.T) string {
	t.Helper()
	return streamruntest.Program(t, "crashing", "cmd/streamrun/testdata/crashing")
}

func TestRunTranscript(t *testing.T) {
	tier.Integration(t, "links several programs")
	addrs := kafkatest.Fake(t).ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "lines", 2, nil)
	kafkatest.CreateTopic(t, addrs, "counts", 1, nil)
	kafkatest.Produce(t, addrs, &kgo.Record{Topic: "lines", Value: []byte("the quick the lazy")})
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	streamruntest.Transcript(t, "run.txt", map[string]string{
		"BROKERS": strings.Join(addrs, ","), "TAKEN": taken.Addr().String(), "CRASHING": buildCrashingJob(t),
	})
	require.NotEmpty(t, kafkatest.ReadAll(t, addrs, "counts", kgo.ReadCommitted())[0])
}

// TestRunInstances runs two instances, kills one, waits for its restart and stops both.
func TestRunInstances(t *testing.T) {
	addrs := kafkatest.Fake(t).ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "lines", 4, nil)
	kafkatest.CreateTopic(t, addrs, "counts", 1, nil)
	examples, err := filepath.Abs("../../examples")
	require.NoError(t, err)
	p := streamruntest.Start(t, "run", filepath.Join(examples, "wordcount"), "--brokers", strings.Join(addrs, ","), "--state-dir", "state",
		"--instances", "2", "--http", "127.0.0.1:0", "--backoff", "10ms", "--workers", "1")
	awaitReady := func(linePrefix string) {
		t.Helper()
		address := p.AwaitOutput(t, &p.Err, linePrefix+`[^\n]*serving /healthz[^\n]* address=(\S+)\n`)
		p.Eventually(t, func() error {
			resp, err := http.Get("http://" + address + "/readyz")
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			if resp.StatusCode != http.StatusOK {
				body, _ := io.ReadAll(resp.Body)
				return fmt.Errorf("%s: %s", resp.Status, body)
			}
			return nil
		})
	}
	awaitReady(`\[1\] `)
	awaitReady(`\[2\] `)
	pid := p.AwaitOutput(t, &p.Err, `instance=2 pid=(\d+)`)
	require.NoError(t, exec.Command("kill", "-9", pid).Run())
	p.AwaitOutput(t, &p.Err, `job crashed; restarting" instance=2 status="signal: killed"`)
	again := p.AwaitOutput(t, &p.Err, `(?s)signal: killed.*instance=2 pid=(\d+)`)
	require.NotEqual(t, pid, again)
	awaitReady(`(?s)signal: killed.*\[2\] `)
	require.NoError(t, p.Stop(t, syscall.SIGTERM), "a requested shutdown must exit with status 0")
	require.Regexp(t, regexp.MustCompile(`(?m)^\[1\] .*running`), p.Err.String(), "log lines must be prefixed with the instance number")
	for _, n := range []string{"1", "2"} {
		require.FileExists(t, filepath.Join(p.Cmd.Dir, "state", n, "instance.json"))
		require.Contains(t, p.Err.String(), "stopped instance="+n)
	}
}

// The job ignores SIGTERM.
func TestRunKillsJobAfterStopTimeout(t *testing.T) {
	p := streamruntest.Start(t, "run", buildCrashingJob(t), "--brokers", "localhost:1", "--stop-timeout", "200ms", "--", "-stubborn")
	p.AwaitOutput(t, &p.Err, `ignoring signals`)
	require.Error(t, p.Stop(t, syscall.SIGINT))
	require.Equal(t, cli.ExitFailed, p.Cmd.ProcessState.ExitCode())
	require.Contains(t, p.Err.String(), "did not stop within 200ms and was killed")
}

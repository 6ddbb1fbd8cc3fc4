package supervise

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/program"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
)

const failure = `lines, partition 0, offset 3: cannot decode "x"`

// TestMain acts as the job when JOB_DIR is set. The first process started with that directory exits as JOB_ENDS
// specifies; later processes run until SIGTERM.
func TestMain(m *testing.M) {
	dir := os.Getenv("JOB_DIR")
	if dir == "" {
		os.Exit(m.Run())
	}
	fmt.Println("started")
	if os.Mkdir(filepath.Join(dir, "once"), 0o700) == nil {
		switch os.Getenv("JOB_ENDS") {
		case "by panic":
			panic("boom")
		case "for its settings":
			slog.Error("stopped", "error", "no brokers")
			os.Exit(describe.ExitConfig)
		case "by failure":
			command.FailureOf(errors.New(failure)).Report(os.Stderr)
			slog.New(slog.NewJSONHandler(os.Stderr, nil)).Error("stopped", "error", failure)
			os.Exit(1)
		}
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	fmt.Println("running")
	<-stop
}

// newSupervisor returns a supervisor of three instances. The first to start exits as exitMode specifies.
func newSupervisor(t *testing.T, exitMode string) (s *Supervisor, out, errOut *apptest.Log) {
	out, errOut = new(apptest.Log), new(apptest.Log)
	s = &Supervisor{
		Program:    &program.Program{Path: os.Args[0], Job: &describe.Job{Topology: &describe.Topology{App: "job"}}},
		MaxCrashes: 3, Window: time.Minute, Backoff: time.Millisecond, StopTimeout: streamruntest.Timeout,
		Out: out, ErrOut: errOut, Log: slog.New(slog.NewTextHandler(errOut, nil)),
	}
	env := []string{"JOB_DIR=" + t.TempDir(), "JOB_ENDS=" + exitMode}
	for n := range 3 {
		s.Instances = append(s.Instances, &Instance{Number: n + 1, Env: env})
	}
	return s, out, errOut
}

// The other instances keep running during the restart.
func TestPanickedInstanceIsRestarted(t *testing.T) {
	s, out, errOut := newSupervisor(t, "by panic")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	kafkatest.Eventually(t, streamruntest.Timeout, func() error {
		if strings.Count(out.String(), "running") < 3 {
			return io.ErrNoProgress
		}
		return nil
	})
	cancel()
	require.NoError(t, <-ended)
	require.Equal(t, 4, strings.Count(out.String(), "started"), out.String())
	require.Equal(t, 1, strings.Count(errOut.String(), "job crashed; restarting"), errOut.String())
}

// All instances share the same settings, so none is restarted.
func TestInvalidSettingsStopAllInstances(t *testing.T) {
	s, _, errOut := newSupervisor(t, "for its settings")
	require.ErrorContains(t, s.Run(t.Context()), "exited because its settings or topology are invalid")
	require.NotContains(t, errOut.String(), "restarting")
}

// The error is reported immediately and only once.
func TestInteractiveModeDoesNotRestartFailedJob(t *testing.T) {
	s, out, errOut := newSupervisor(t, "by failure")
	s.Interactive, s.Instances = true, s.Instances[:1]
	require.EqualError(t, s.Run(t.Context()), "the job stopped:\n  "+failure)
	require.Equal(t, 1, strings.Count(out.String(), "started"))
	require.NotContains(t, errOut.String(), "cannot decode")
}

func TestLogOfFailedJobIsForwardedWithoutTheReport(t *testing.T) {
	s, _, errOut := newSupervisor(t, "by failure")
	s.MaxCrashes, s.Instances = 0, s.Instances[:1]
	require.EqualError(t, s.Run(t.Context()), "instance 1 crashed 1 times within 1m0s; last error:\n  "+failure)
	require.Contains(t, errOut.String(), `"msg":"stopped"`)
	require.Equal(t, 1, strings.Count(errOut.String(), "cannot decode"), errOut.String())
}

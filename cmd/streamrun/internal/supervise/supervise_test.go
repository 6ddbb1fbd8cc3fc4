package supervise

import (
	"context"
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

	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/program"
	"github.com/weirstream/weir/internal/test/kafkatest"
	"github.com/weirstream/weir/internal/test/streamruntest"
)

// TestMain is the job too, which does what it is told the first time that it is started in a directory, and runs from then on.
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
			os.Exit(describe.WrongSettings)
		case "by failure":
			fmt.Fprintln(os.Stderr, `time=x level=ERROR msg=stopped error="lines, partition 0, offset 3: cannot decode \"x\""`)
			os.Exit(1)
		}
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	fmt.Println("running")
	<-stop
}

// supervised are three instances of which the first ends in a way.
func supervised(t *testing.T, ends string) (s *Supervisor, out, errOut *streamruntest.Output) {
	out, errOut = new(streamruntest.Output), new(streamruntest.Output)
	s = &Supervisor{
		Program:    &program.Program{Path: os.Args[0], Job: &describe.Job{Topology: &describe.Topology{App: "job"}}},
		MaxCrashes: 3, Window: time.Minute, Backoff: time.Millisecond, Patience: streamruntest.Patience,
		Out: out, ErrOut: errOut, Log: slog.New(slog.NewTextHandler(errOut, nil)),
	}
	env := []string{"JOB_DIR=" + t.TempDir(), "JOB_ENDS=" + ends}
	for n := range 3 {
		s.Instances = append(s.Instances, &Instance{Number: n + 1, Env: env})
	}
	return s, out, errOut
}

// One instance that panics is started again, and the others run on.
func TestPanicIsACrash(t *testing.T) {
	s, out, errOut := supervised(t, "by panic")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	kafkatest.Eventually(t, streamruntest.Patience, func() error {
		if strings.Count(out.String(), "running") < 3 {
			return io.ErrNoProgress
		}
		return nil
	})
	cancel()
	require.NoError(t, <-ended)
	require.Equal(t, 4, strings.Count(out.String(), "started"), out.String())
	require.Equal(t, 1, strings.Count(errOut.String(), "the job crashed and is started again"), errOut.String())
}

// One whose settings are wrong ends all: the others have the same.
func TestWrongSettingsEndAll(t *testing.T) {
	s, _, errOut := supervised(t, "for its settings")
	require.ErrorContains(t, s.Run(t.Context()), "ended because of its settings or topology")
	require.NotContains(t, errOut.String(), "started again")
}

// Somebody who waits for a job sees at once, and once, why it stopped.
func TestWatchedJobStops(t *testing.T) {
	s, out, errOut := supervised(t, "by failure")
	s.IsWatched, s.Instances = true, s.Instances[:1]
	require.EqualError(t, s.Run(t.Context()), "the job stopped:\n  lines, partition 0, offset 3: cannot decode \"x\"")
	require.Equal(t, 1, strings.Count(out.String(), "started"))
	require.NotContains(t, errOut.String(), "cannot decode")
}

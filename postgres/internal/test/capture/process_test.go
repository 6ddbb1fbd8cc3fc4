package capture

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/postgres/cdc"
	"github.com/weirstream/weir/stream"
)

const (
	deadline = 5 * time.Minute
	jobEnv   = "CDC_TEST_JOB"
)

// job describes a child process that captures the publication "pub" into one topic.
type job struct {
	Brokers    []string
	DSN, Topic string
	CrashAfter string // if set, the process kills itself after it has committed a record with this cdc-operation
}

func TestMain(m *testing.M) {
	var j job
	if json.Unmarshal([]byte(os.Getenv(jobEnv)), &j) != nil {
		tier.IntegrationPackage()
		os.Exit(m.Run())
	}
	go func() { // the parent holds standard input open
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(1)
	}()
	source := &crashingSource{Source: cdc.Tables(j.DSN, slotOf(j.DSN), "pub", func(string) string { return j.Topic }), after: j.CrashAfter}
	err := stream.Ingest(context.Background(), stream.Config{Brokers: j.Brokers, ID: j.Topic, SessionTimeout: 6 * time.Second}, source)
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

type crashingSource struct {
	stream.Source
	after string
	due   bool
}

func (s *crashingSource) Next(ctx context.Context) ([]*kgo.Record, []byte, error) {
	records, position, err := s.Source.Next(ctx)
	s.due = false
	for _, r := range records {
		s.due = s.due || string(stream.Headers(r.Headers).Get(cdc.OperationHeader)) == s.after
	}
	return records, position, err
}

func (s *crashingSource) Ack(ctx context.Context) error {
	if s.due {
		return syscall.Kill(os.Getpid(), syscall.SIGKILL)
	}
	return s.Source.Ack(ctx)
}

// newJob creates the topic, on a real broker in thorough runs.
func newJob(t *testing.T, d database) job {
	j := job{DSN: d.Address(), Topic: "cdc-" + slotOf(d.Address())}
	if tier.Thorough() {
		j.Brokers = kafkatest.Shared(t).Addrs()
		kafkatest.CreateTopic(t, j.Brokers, j.Topic, 3, nil)
	} else {
		j.Brokers = kafkatest.Fake(t, kfake.SeedTopics(3, j.Topic)).ListenAddrs()
	}
	return j
}

type process struct{ *proc.Child }

func (j job) start(t *testing.T) process {
	encoded, err := json.Marshal(j)
	require.NoError(t, err)
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), jobEnv+"="+string(encoded), "GOGC=100", "GOMEMLIMIT=off")
	_, err = cmd.StdinPipe()
	require.NoError(t, err)
	return process{proc.StartInTest(t, cmd)}
}

func (p process) awaitCrash(t *testing.T) {
	require.True(t, p.ExitsWithin(t.Context(), deadline), "the process did not reach the point of its crash")
	require.EqualError(t, p.Wait(), "signal: killed")
}

// peakMemory returns the greatest resident set size so far, in bytes.
func (p process) peakMemory(t *testing.T) int {
	peak, err := proc.PeakMiB(p.Pid())
	require.NoError(t, err)
	return int(peak << 20)
}

// size returns the second value in thorough runs.
func size(small, full int) int {
	if tier.Thorough() {
		return full
	}
	return small
}

package stream

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/describe"
)

// Describing a job needs no broker, and parses the job's own flags first.
func TestMainDescribes(t *testing.T) {
	t.Setenv(describe.Request, "1")
	t.Setenv("WEIR_ID", "lengths-2")
	t.Setenv("WEIR_SASL_PASSWORD", "dummy") // incomplete without a mechanism
	own := flags()
	mine := own.String("mine", "no", "something of the job's")
	var out bytes.Buffer
	require.NoError(t, runMain(t.Context(), func() *Topology {
		require.Equal(t, "yes", *mine)
		return lengths()
	}, own, []string{"-mine", "yes"}, &out, io.Discard))
	var job describe.Job
	require.NoError(t, json.Unmarshal(out.Bytes(), &job))
	require.Equal(t, []describe.Flag{{Name: "mine", Default: "no", Help: "something of the job's"}}, job.Flags)
	require.Equal(t, "lengths-2", job.Topology.App)
	require.Equal(t, []string{"lengths-2-by-length-repartition", "lengths-2-counts-changelog"},
		job.Topology.With(describe.Repartition, describe.Changelog))
	topic, ok := job.Topology.Topic("counts")
	require.True(t, ok)
	require.Equal(t, []string{"int64", "int64"}, []string{topic.Key, topic.Value})
}

func TestMainDescribeReportsBuildErrors(t *testing.T) {
	t.Setenv(describe.Request, "1")
	var errOut bytes.Buffer
	err := runMain(t.Context(), func() *Topology { return New("empty") }, flags(), nil, io.Discard, &errOut)
	require.ErrorIs(t, err, ErrRefused)
	require.Contains(t, errOut.String(), "the topology is empty")
}

// TestMainReadsConfigFile covers precedence, a job flag set in the file, and two invalid entries.
func TestMainReadsConfigFile(t *testing.T) {
	addrs := fakeWithLines(t)
	file := filepath.Join(t.TempDir(), "job.yaml")
	write := func(text string) { require.NoError(t, os.WriteFile(file, []byte(text), 0o600)) }
	write("brokers: nowhere:1\nstate-dir: " + t.TempDir() + "\nworkers: 1\njob:\n  mine: yes\n")
	t.Setenv("WEIR_BROKERS", addrs[0])
	own := flags()
	mine := own.String("mine", "", "")
	require.NoError(t, runMain(t.Context(), func() *Topology {
		require.Equal(t, "yes", *mine)
		return lengths()
	}, own, []string{"-once", "-config", file}, io.Discard, io.Discard))
	require.EqualValues(t, 100, lastCount(t, addrs))

	write("workers: many\njob:\n  other: 1\n")
	err := runMain(t.Context(), lengths, flags(), []string{"-config", file}, io.Discard, io.Discard)
	require.ErrorContains(t, err, `:1: workers is "many"`)
	require.ErrorContains(t, err, `:3: the job has no flag "other"`)
}

func TestJobFlagShadowsSetting(t *testing.T) {
	own := flags()
	workers := own.String("workers", "", "how many people work here")
	err := runMain(t.Context(), lengths, own, []string{"-workers", "Ada"}, io.Discard, io.Discard)
	require.ErrorContains(t, err, "no brokers")
	require.Equal(t, "Ada", *workers)
}

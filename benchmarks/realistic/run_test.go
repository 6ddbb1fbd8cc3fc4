package main

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/java"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

func TestGoJobsProduceTheExpectedOutput(t *testing.T) {
	tier.Integration(t, "builds the jobs and runs each in several processes")
	args := strings.Fields("-jit-warmup 100ms -warmup 500 -n 500 -loads backlog,500 -settle 0s -write-delay 0s -steady 100ms")
	s, err := parseSettings(flag.NewFlagSet("", flag.ContinueOnError), args)
	require.NoError(t, err)
	dir := t.TempDir()
	job, err := measure.BuildJob(t.Context(), jobPackage, filepath.Join(dir, weir), "")
	require.NoError(t, err)
	for _, w := range workloads {
		t.Run(w.name, func(t *testing.T) {
			t.Parallel()
			addrs := kafkatest.Fake(t).ListenAddrs()
			b := &bench{settings: s, dir: t.TempDir(), job: job, admin: kadm.NewClient(kafkatest.NewClient(t, addrs))}
			b.cluster = cluster{addrs[0], []int{os.Getpid()}, func() (map[string]int64, error) { return nil, nil }, kgo.WithHooks()}
			inputs := newInputs(w, s)
			for _, system := range []string{weir, floor} {
				results, err := b.measure(t.Context(), system, w, inputs)
				require.NoError(t, err, system)
				require.Len(t, results, 2)
				require.Equal(t, 500, results[0].Records)
				require.Positive(t, results[0].CPUSeconds)
				require.Positive(t, results[0].OutputBytes)
				require.Positive(t, results[1].P50Ms)
			}
		})
	}
}

func TestKafkaStreamsJobsCompile(t *testing.T) {
	kafkatest.Require(t, java.Missing())
	_, err := buildJava(t.Context())
	require.NoError(t, err)
}

//weir:integration
package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/bridge/internal/test/servertest"
	"github.com/weirstream/weir/bridge/internal/test/throughput"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	m.Run()
}

func TestBenchmarkRunsBothDirections(t *testing.T) {
	kafkatest.Require(t, servertest.Missing("bash", "flock", "go"))
	settings := throughput.Settings{Brokers: brokers, Only: "nats", Messages: 300, Rounds: 1, Embedded: true}
	results, err := throughput.Benchmark(t.Context(), settings)
	require.NoError(t, err)
	require.Len(t, results, 2)
	for _, r := range results {
		require.Positive(t, r.Ratio)
	}
}

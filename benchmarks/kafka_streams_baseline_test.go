//weir:integration
package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/java"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	m.Run()
}

func TestKafkaStreamsSideCompiles(t *testing.T) {
	kafkatest.Require(t, java.Missing())
	_, err := buildKStreams(t.Context())
	require.NoError(t, err)
}

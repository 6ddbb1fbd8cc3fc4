package streamtest_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func TestInvalidSetupFailsTheTest(t *testing.T) {
	for want, option := range map[string]streamtest.Option{
		"Workers(0)": streamtest.Workers(0), "Partitions(0)": streamtest.Partitions(0, "in"), "cannot start the app": streamtest.Missing("in"),
	} {
		require.Contains(t, streamtest.Failure(t, func(t testing.TB) { streamtest.New(t, concatTopology(), option) }), want)
	}
}

func TestPersistentTransientErrorFailsTheTest(t *testing.T) {
	top := stream.New("app")
	top.Stream(parityInput).TryMap(func(string) (string, error) { return "", stream.Temporary(errors.New("unavailable")) }).To(parityOutput)
	failure := streamtest.Failure(t, func(t testing.TB) { streamtest.New(t, top).Send(parityInput, "k", "x", parityStart) })
	require.Contains(t, failure, "persists after 100 attempts")
}

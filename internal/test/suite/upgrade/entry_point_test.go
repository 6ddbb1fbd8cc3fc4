package upgrade

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/program"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

func TestOnlyProgramsThatAnswerCommandsAreStarted(t *testing.T) {
	tier.Integration(t, "it builds programs")
	for _, commit := range []string{"c6150998", ""} {
		service := build(t, commit, "service")
		_, err := program.Open(t.Context(), service)
		require.ErrorContains(t, err, "begin with stream.HandleCommands")
		require.NoFileExists(t, service+".started")
	}
	job, err := program.Open(t.Context(), build(t, "c6150998", "prices/instance"))
	require.NoError(t, err)
	job.Close()
}

package upgrade

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/program"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

func TestOnlyProgramsThatAnswerCommandsAreStarted(t *testing.T) {
	tier.Integration(t, "it builds programs")
	service := build(t, current, "service")
	_, err := program.Open(t.Context(), service)
	require.ErrorContains(t, err, "begin with stream.HandleCommands")
	require.NoFileExists(t, service+".started")
}

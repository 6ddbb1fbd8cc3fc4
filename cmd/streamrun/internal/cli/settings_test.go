package cli

import (
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestReplayIntoCanBeRepeatedAsRefusalsPrintIt(t *testing.T) {
	cmd := &cobra.Command{}
	flags := AddSettings(cmd, "brokers")
	flags.AddOwn("replay-into")
	require.NoError(t, cmd.ParseFlags([]string{"--replay-into", "a", "--replay-into", "b,c"}))
	values, _, err := flags.Values()
	require.NoError(t, err)
	require.Equal(t, []string{"a", "b", "c"}, values.List("replay-into"))
}

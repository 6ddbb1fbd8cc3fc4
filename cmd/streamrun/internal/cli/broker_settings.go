package cli

import "github.com/spf13/cobra"

// AddBrokerSettings adds the broker connection flags to a command that also works without brokers.
func AddBrokerSettings(cmd *cobra.Command) *Settings {
	return AddSettings(cmd, connectionSettings()...)
}
